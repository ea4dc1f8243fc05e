package search

import (
	"math/rand/v2"
	"slices"
	"strings"
)

const (
	someNodes = "{A|B|C|AB|AC|BC|ABC}"
	message   = "WHO's SCRIPT to {A|B|C|A|B|C|A|B|C|AB|AC|BC|ABC}"
	delays    = "{5ms|0.2s|0.4s|0.4s|0.9s|1.9s|4s}"
)

// Faults come before a step of the client WHO, which may send SCRIPT. SENDER has sent SENT earlier.
var (
	messageFaults = []string{
		message + " {is lost|is lost|arrives twice}",
		message + " arrives after " + delays,
		"WHO's SCRIPT to " + someNodes + " is answered after " + delays,
		"WHO {reaches|connects to} {AB|AC|BC|AB|AC|BC|ABC|ABC|A|B|C}",
	}
	otherFaults = []string{
		"WHO's clock steps by {-1h|-20s|3s|1h}",
		someNodes + " gets SENDER's {first|last} SENT",
		someNodes + " {restarts|restarts empty|is flushed}",
		someNodes + " {restarts empty|is flushed|loads its snapshot}",
		someNodes + " {saves|loads its snapshot}",
		someNodes + " runs fast",
		someNodes + " is full",
		"{A|B|C} {stops|restarts}",
	}
)

// A drawing is a random scene in the making.
type drawing struct {
	*rand.Rand
	sent  [][2]string // client and script
	moves []string
}

// draw returns the scene of a seed. Free turns reach any order of steps, but seldom several steps
// that each just succeed. A plot is the opposite.
func (p Player) draw(seed uint64) []string {
	d := &drawing{Rand: rand.New(rand.NewPCG(seed, 0))}
	if d.IntN(3) == 0 {
		d.addTurns(p)
	} else {
		d.addPlot(p)
	}
	return d.moves
}

// addPlot makes the choices of a plot, and adds a few faults that the plot has not foreseen. An
// earlier client may take the part of z, and so meet what it has left behind.
func (d *drawing) addPlot(p Player) {
	faults := slices.Concat(messageFaults, otherFaults, p.Other)
	plot := strings.ReplaceAll(pick(d, p.Plots), "z", d.choose("{x|y|z|z}"))
	for line := range strings.Lines(d.choose(plot)) {
		d.add(strings.TrimPrefix(line, "\n")) // a choice can leave a line empty
		d.sent = append(d.sent, [2]string{d.choose("{x|y}"), pick(d, pick(d, p.Turns)).Sends})
		d.addFaults(faults, 0.04)
	}
}

// addTurns lets three clients take turns, which may overlap, with faults and waits between any
// two steps. Each scene has only some kinds of turns, faults and waits: with all of them, hardly a
// step would succeed, and a kind would seldom meet itself again.
func (d *drawing) addTurns(p Player) {
	d.add(p.Start)
	kinds, waits := some(d, p.Turns), some(d, p.Waits)
	network, others := some(d, messageFaults), some(d, slices.Concat(otherFaults, p.Other))
	networkRate, otherRate, waitRate := d.Float64(), d.Float64()/2, d.Float64()
	who, turns := "x", map[string][]Step{}
	for range 2 + d.IntN(10) {
		if len(turns[who]) == 0 {
			turns[who] = pick(d, kinds)
			d.addWait(waits, waitRate)
		}
		step := turns[who][0]
		d.sent = append(d.sent, [2]string{who, step.Sends})
		d.addFaults(others, otherRate)
		d.addWait(waits, waitRate/4)
		d.addFaults(network, networkRate)
		overlaps := d.addStep(who + " " + step.Input)
		if turns[who] = turns[who][1:]; overlaps || len(turns[who]) == 0 || d.IntN(4) == 0 {
			who = d.choose("{x|y|z}")
		}
	}
	d.add(p.End)
}

func (d *drawing) addWait(waits []string, rate float64) {
	if d.Float64() < rate {
		d.add("+" + pick(d, waits) + " ")
	}
}

// addFaults adds faults for the newest step. Each further one is less likely.
func (d *drawing) addFaults(faults []string, rate float64) {
	for ; d.Float64() < rate; rate /= 3 {
		now, earlier := d.sent[len(d.sent)-1], pick(d, d.sent)
		d.add(strings.NewReplacer("WHO", now[0], "SCRIPT", now[1], "SENDER", earlier[0],
			"SENT", earlier[1]).Replace(pick(d, faults)) + "\n")
	}
}

// addStep adds a step, and reports whether others act during it, as when a message is held back.
func (d *drawing) addStep(input string) (overlaps bool) {
	heldBack := strings.Contains(d.moves[len(d.moves)-1], " after ")
	if overlaps = d.IntN(10) == 0 || (heldBack && d.IntN(3) > 0); overlaps {
		input += " ..."
	}
	d.add(input + "\n")
	return overlaps
}

func (d *drawing) add(text string) {
	d.moves = slices.AppendSeq(d.moves, strings.Lines(d.choose(text)))
}

// choose makes each choice in a text.
func (d *drawing) choose(text string) string {
	before, choices, after := cutChoice(text)
	if choices == nil {
		return text
	}
	return before + pick(d, choices) + d.choose(after)
}

func pick[T any](d *drawing, from []T) T { return from[d.IntN(len(from))] }

// some picks one to four times.
func some[T any](d *drawing, from []T) (picked []T) {
	for range 1 + d.IntN(4) {
		picked = append(picked, pick(d, from))
	}
	return picked
}

// cutChoice cuts a text around its first choice. choices is nil if there is none.
func cutChoice(text string) (before string, choices []string, after string) {
	before, rest, found := strings.Cut(text, "{")
	if !found {
		return text, nil, ""
	}
	inside, after, _ := strings.Cut(rest, "}")
	return before, strings.Split(inside, "|"), after
}
