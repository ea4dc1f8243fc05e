// Package search looks for scenes in which the real code breaks a promise of safety. It draws or
// enumerates the inputs of scenes, and shrinks the first that fails. It prints that scene in the
// format of testdata. Saved there, the scene fails until the fault is cured and -update has
// rewritten its output.
//
// A [Player] brings the steps of its clients and the check. The faults are those of the [Stage]:
// three nodes without Redis replicas or eviction, whose clocks do not jump. So no exception of
// docs/guarantees.md applies, and a failure is never excused.
//
// The search leaves out progress, Resume, waiting clients, and the timers that renew a lock and
// retry a claim. A pass proves little about faults that need exact timing, or many steps that no
// plot has.
package search

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/scenes"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
)

// A Player plays one kind of scenes. In its texts, "{a|b}" stands for either a or b.
type Player struct {
	Play  func(*testing.T, *scenes.Script) // calls Script.Unsafe if a promise is broken
	Start string                           // the first lines of a scene
	End   string                           // its last lines, in which a rival makes a last try
	Turns [][]Step                         // what a client may do, in order
	Waits []string                         // the times that may pass between two steps
	Other []string                         // further inputs, which may come at any time
	Plots []string                         // whole scenes, with fixed steps and varying faults
}

// A Step is a client's input, without the client's name, and the scripts that it may send.
type Step struct{ Input, Sends string }

// Draw plays the scene of each seed; see seeded.Range.
func (p Player) Draw(t *testing.T, usual uint64) {
	first, count := seeded.Range(t, usual)
	for seed := first; seed < first+count; seed++ {
		if moves := p.draw(seed); p.play(t, moves).IsUnsafe() {
			p.printStory(t, moves)
			t.Fatalf("the scene of seed %d is unsafe", seed)
		}
	}
}

// Replay checks that each seed gives the same output twice.
func (p Player) Replay(t *testing.T, usual uint64) {
	first, count := seeded.Range(t, usual)
	for seed := first; seed < first+count; seed++ {
		want := p.play(t, p.draw(seed)).Played()
		if got := p.play(t, p.draw(seed)).Played(); got != want {
			t.Errorf("seed %d: got\n%s\nwant, as before,\n%s", seed, got, want)
		}
	}
}

// Enumerate plays a scene with each combination of its choices.
func (p Player) Enumerate(t *testing.T, scene string) {
	if before, choices, after := cutChoice(scene); choices != nil {
		for _, choice := range choices {
			p.Enumerate(t, before+choice+after)
		}
	} else if moves := slices.Collect(strings.Lines(scene)); p.play(t, moves).IsUnsafe() {
		p.printStory(t, moves)
		t.Fatal("a scene is unsafe")
	}
}

// play plays moves. A move is a line of input, or a wait that starts the next line.
func (p Player) play(t *testing.T, moves []string) *scenes.Script {
	script := scenes.New(strings.Join(moves, ""))
	p.Play(t, script)
	return script
}

// printStory prints a failure as a short scene. The log of t would indent it, like output.
func (p Player) printStory(t *testing.T, moves []string) {
	fails := func(moves []string) bool {
		endsInWait := !strings.HasSuffix(moves[len(moves)-1], "\n")
		return !endsInWait && p.play(t, moves).IsUnsafe()
	}
	fmt.Print(p.play(t, shrink(moves, fails)).Played())
}

// shrink leaves out moves until the failure needs each one and each pair. The first move stays.
// Pairs matter because one move can undo another, as a release undoes a lock.
func shrink(moves []string, fails func([]string) bool) []string {
	for gap := range len(moves) {
		for i := len(moves) - 1; i > gap; i-- {
			fewer := slices.Clone(moves)
			fewer[i], fewer[i-gap] = "", ""
			fewer = slices.DeleteFunc(fewer, func(move string) bool { return move == "" })
			if fails(fewer) {
				return shrink(fewer, fails)
			}
		}
	}
	return moves
}
