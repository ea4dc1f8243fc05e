package quorum_test

import (
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/scenes"
	"github.com/quorumlock/quorumlock/internal/testing/scenes/search"
)

var (
	locks = search.Step{Input: "locks{||| for 2s}{|| at the end}",
		Sends: "{acquire|acquire|acquire|raise|admit}"}
	renews  = search.Step{Input: "renews{||| for 2s}{|| at the end}", Sends: "extend"}
	repairs = search.Step{Input: "repairs{||| for 2s}", Sends: "acquire"}
	unlocks = search.Step{Input: "unlocks", Sends: "release"}

	player = search.Player{
		Play: playScene,
		Start: "nodes ABC{| with a timeout of 2.5s}\nx's clock steps by {0s|-20s|3s}\n" +
			"y's clock steps by {0s|-20s|-1h}\nz's clock steps by -40s\n",
		End: "w's clock steps by -1h\nw reaches {AB|AC|BC|ABC}\nw locks at the end\n",
		Turns: [][]search.Step{{locks}, {locks, unlocks}, {locks, renews}, {locks, renews, renews},
			{locks, renews, repairs, renews}},
		Waits: []string{"0.5s", "1.5s", "3s", "5s", "8s", "11s"},
		Plots: []string{threeBids, bidAcrossARenewal},
	}
)

// Three clients bid one after the other. The nodes are alike, so the first can prefer A.
const threeBids = `nodes ABC
x's clock steps by {0s|3s|1h}
x connects to {A|AB|ABC}
x locks
x {unlocks|unlocks|renews}
y's clock steps by {0s|-20s}
y connects to {AB|AC|BC|ABC}
y's {acquire|raise|raise|release} to {A|B|C|BC} {is lost|arrives after 0.2s|arrives twice}
y locks
y {unlocks|renews}
z's clock steps by -1h
z connects to {AB|AC|BC}
{+0s|+3s|+11s} z locks
`

// A rival's bid reaches B before the holder renews, and another node afterwards.
const bidAcrossARenewal = `nodes ABC with a timeout of 2.5s
x connects to {AC|ABC|ABC}
x locks
x connects to {AB|AC|AC|ABC}
+{1s|5s|5s} x renews
x connects to ABC
y's acquire to {A|C|AC} arrives after 2.3s
y locks near the end ...
+0.05s B {saves|restarts|restarts empty|is flushed|loads its snapshot}
{B gets x's messages|x repairs|}
x connects to {AB|AC|BC|ABC}
x renews
`

func TestDrawnScenesAreSafe(t *testing.T) {
	player.Draw(t, long.Size[uint64](1000, 100))
}

func TestDrawnScenesReplay(t *testing.T) {
	player.Replay(t, long.Size[uint64](100, 10))
}

func TestEachSceneOfTwoBidsAndOneLossIsSafe(t *testing.T) {
	long.Test(t)
	player.Enumerate(t, `nodes ABC
x reaches {AB|ABC}
x locks
{A|C|AB|AC} {restarts empty|is flushed|loads its snapshot|gets x's first acquire}
x reaches {A|AB|AC|ABC}
+5s x renews
x repairs
y reaches {AB|BC|ABC}
{+0s|+6s|+11s} y locks
`)
}

// holders checks that the lock has one holder at a time, and that each has a larger fencing token.
type holders struct {
	mu      sync.Mutex
	name    string // of the last holder
	until   time.Time
	fencing uint64
}

func (h *holders) begin(out *scenes.Script, name string, validity time.Duration, fencing uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Now().Before(h.until) {
		out.Unsafe("%s and %s both hold the lock", h.name, name)
	} else if fencing <= h.fencing {
		out.Unsafe("the fencing token of %s does not exceed that of %s", name, h.name)
	}
	h.name, h.until, h.fencing = name, time.Now().Add(validity), fencing
}

// prolong follows a renewal. As in redlock, that neither shortens a lock nor brings it back.
func (h *holders) prolong(name string, validity time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if left := time.Until(h.until); name == h.name && left > 0 {
		h.until = time.Now().Add(max(left, validity))
	}
}

// awaitEnd waits until little of the lock's validity is left, when a rival has its best chance.
func (h *holders) awaitEnd(left time.Duration) {
	h.mu.Lock()
	end := h.until
	h.mu.Unlock()
	time.Sleep(time.Until(end.Add(search.Moment - left)))
}

func (h *holders) end(name string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if name == h.name {
		h.until = time.Time{}
	}
}
