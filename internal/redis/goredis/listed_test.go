package goredis

import (
	"strconv"
	"testing"
)

// silentFor returns members whose last replies to a ping are so many milliseconds old.
func silentFor(ms ...int) (members []map[string]string) {
	for _, age := range ms {
		members = append(members, map[string]string{"last-ok-ping-reply": strconv.Itoa(age)})
	}
	return members
}

func TestOnlyASentinelThatHearsAMajorityLeavesServersOut(t *testing.T) {
	t.Parallel()
	const dead = 60_000
	twoOfFive := []int{900, 900, dead, dead, dead}
	for name, c := range map[string]struct {
		quorum           int
		others, replicas []int
		denied           string
		want             int
	}{
		"no dead entry":             {2, []int{0, 0}, []int{0, 0, 0, 0}, "", 5},
		"three dead entries":        {2, []int{900, 900}, twoOfFive, "", 3},
		"one sentinel is down":      {2, []int{900, dead}, twoOfFive, "", 3},
		"the only sentinel":         {1, nil, twoOfFive, "", 3},
		"a server is just silent":   {2, []int{0, 0}, []int{0, 0, 4999}, "", 4},
		"all Redis replicas are":    {2, []int{0, 0}, []int{dead, dead, dead}, "", 1},
		"half of a pair is":         {2, []int{0, 0}, []int{dead}, "", 1},
		"the sentinel is cut off":   {1, []int{dead, dead}, twoOfFive, "", 6},
		"it has just been cut off":  {2, []int{4000, 4000}, []int{0, 5000, 5000, 5000}, "", 5},
		"it hears half":             {2, []int{0, dead, dead}, twoOfFive, "", 6},
		"it hears less than quorum": {3, []int{0, dead}, twoOfFive, "", 6},
		"it denies the sentinels":   {1, []int{0, 0}, twoOfFive, "sentinels", 6},
		"it denies the replicas":    {2, []int{0, 0}, twoOfFive, "replicas", 6},
		"it denies the primary":     {2, []int{0, 0}, twoOfFive, "master", 0},
	} {
		view := sentinelView{others: silentFor(c.others...), replicas: silentFor(c.replicas...),
			primary: map[string]string{"quorum": strconv.Itoa(c.quorum),
				"num-slaves":          strconv.Itoa(len(c.replicas)),
				"num-other-sentinels": strconv.Itoa(len(c.others))}}
		switch c.denied {
		case "sentinels":
			view.others = nil
		case "replicas":
			view.replicas = nil
		case "master":
			view.primary = nil
		}
		list := view.list()
		if got := list.Entries - list.Gone; got != c.want {
			t.Errorf("%s: got %d servers, want %d", name, got, c.want)
		}
	}
}

func TestAnEntryIsUntriedUntilItAnswersOrSeemsGone(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		runID, pingSent, lastReply string
		want                       bool
	}{
		"the sentinel has just started": {"", "4999", "4999", true},
		"it has never answered":         {"", "5000", "5000", false},
		"it has just fallen silent":     {"a", "3000", "4000", false},
		"it answers without a run ID":   {"", "0", "900", false},
	} {
		view := sentinelView{primary: map[string]string{"num-slaves": "1"},
			replicas: []map[string]string{
				{"runid": c.runID, "last-ping-sent": c.pingSent, "last-ok-ping-reply": c.lastReply}}}
		if got := view.list().Untried; got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
