package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A scene is a fault as the page narrates it.
type scene struct {
	label    string    // for the timeline
	title    string    // while the scene lasts
	after    string    // the title afterwards, if it differs
	text     string    // how the library is meant to cope
	from, to time.Time // to is zero while it lasts
}

func wipeScene() scene {
	return scene{label: "nodes wiped", title: "All nodes lost their data",
		text: fmt.Sprintf("Empty nodes do not vote for %v, until every old lock has expired."+
			" Only %s, which runs exactly once, catches up on all its ticks.", ttl, billingJob)}
}

func killScene(name, job string) scene {
	title := name + " was killed"
	if job != "" {
		title += " while it ran " + job
	}
	return scene{label: name + " killed", title: title,
		text: fmt.Sprintf("Its locks expire within %v, and other replicas take the next ticks."+
			" %s has RepeatUnfinished, so an interrupted run of it starts again within about %v.",
			ttl, prices.name, repeatDelay)}
}

func retryScene(name string) scene {
	return scene{label: name + " killed",
		title: fmt.Sprintf("%s was killed in the middle of %s", name, billingJob),
		text: fmt.Sprintf("The billing job must charge each tick exactly once. So when the dead"+
			" replica's lock expires, within %v, another replica runs the same tick again.", ttl)}
}

func freezeScene(name string) scene {
	return scene{label: name + " frozen", title: name + " is frozen", after: name + " woke up",
		text: "Other replicas take the ticks of a frozen process." +
			" When it wakes up, it must not run them again."}
}

func nodesScene(down []int, total int) scene {
	var numbers []string
	for _, i := range slices.Sorted(slices.Values(down)) {
		numbers = append(numbers, fmt.Sprint(i+1))
	}
	label, subject := "node "+numbers[0], "Node "+numbers[0]+" is"
	if len(down) > 1 {
		label, subject = fmt.Sprint(len(down), " nodes"), "Nodes "+joinAnd(numbers)+" are"
	}
	return scene{label: label + " down", title: subject + " down", after: subject + " back",
		text: fmt.Sprintf("Work goes on while a majority of the nodes votes: %d of %d."+
			" A restarted node waits %v before it votes again.", total/2+1, total, ttl)}
}

func leaderScene(name string) scene {
	return scene{label: "leader " + name + " killed", title: "The leader, " + name + ", was killed",
		text: fmt.Sprintf("Only the leader runs %s, whose next tick is due before the lease expires."+
			" The next leader starts that tick late.", newsletter.name)}
}

func deployScene(name string) scene {
	return scene{label: "deploy", title: name + " is stopping for a deploy",
		after: "A deploy replaced " + name,
		text:  "gocron cancels the old replica's tasks, and a new replica starts in its place."}
}

func (c scene) headline() headline {
	if c.to.IsZero() {
		return headline{Tone: "fault", Label: "Current fault", Title: c.title, Text: c.text}
	}
	return headline{Label: "Latest fault", Title: cmp.Or(c.after, c.title), Text: c.text}
}

// beginScene shows a scene on the page, and returns a function that ends it.
func (s *cluster) beginScene(c scene) (end func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := len(s.scenes)
	c.from = time.Now()
	s.scenes = append(s.scenes, c)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.scenes[i].to = time.Now()
	}
}

// currentScene returns the newest scene that still lasts, or else the one that ended last.
func currentScene(scenes []scene) scene {
	for _, c := range slices.Backward(scenes) {
		if c.to.IsZero() {
			return c
		}
	}
	return slices.MaxFunc(scenes, func(a, b scene) int { return a.to.Compare(b.to) })
}

// joinAnd returns "a, b and c".
func joinAnd(all []string) string {
	if last := len(all) - 1; last > 0 {
		return strings.Join(all[:last], ", ") + " and " + all[last]
	}
	return strings.Join(all, "")
}
