package claim_test

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/scenes"
	"github.com/quorumlock/quorumlock/internal/testing/scenes/search"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
)

var (
	claims   = search.Step{Input: "claims{| again| again}", Sends: "claim"}
	early    = search.Step{Input: "claims {early|again}", Sends: "claim"}
	reruns   = search.Step{Input: "claims the rerun", Sends: "claim"}
	commits  = search.Step{Input: "commits", Sends: "{commit|commit|commit|release}"}
	finishes = search.Step{Input: "{finishes|dies}", Sends: "{result|release}"}
	scans    = search.Step{Input: "scans", Sends: "{claim|ticks|commit|commit}"}

	player = search.Player{
		Play:  playScene,
		Start: "nodes ABC with catch-up{| and overlap| and overlap| and overlap}\n",
		End: "z reaches {AB|AC|BC|ABC|ABC}\n" +
			"+{2s|11s|11s|60s} z claims {again|again|the rerun}\nz commits\n",
		Turns: [][]search.Step{{claims, commits}, {claims, commits}, {claims, commits, finishes},
			{early, commits}, {reruns, commits}, {reruns, commits, finishes}, {scans}},
		Waits: []string{"0.5s", "1.1s", "2s", "11s", "11s", "{11s|35s}", "{11s|60s}"},
		Other: []string{"rerun"},
		Plots: []string{twoClaims, threeClaims, threeClaims, threeClaims, claimAcrossACommit},
	}
)

// Two replicas may share only B, which fails at some step. The first can be just before its tick.
const twoClaims = `nodes ABC with catch-up and overlap
x connects to {AB|AB|ABC}
{+0s|+0s|+59.2s|+59.9s} x claims{| again}
{||B is full|B restarts|B is flushed|x connects to A|x's commit to B is lost}
x commits
{||B restarts empty|B is flushed|B loads its snapshot}
y connects to {BC|BC|ABC}
{|+11s y claims again}
{|y's claim to B arrives twice}
+2s y claims again
y commits
`

// Two replicas commit on some nodes, and a third tries each way to start the tick. The nodes are
// alike, so the first replica can prefer A.
const threeClaims = `nodes ABC with catch-up and overlap
x claims {again|again|again|the rerun|the rerun|the rerun|early}
x's commit to {C|C|C|BC|ABC|ABC} is lost
x commits
{|||B restarts empty|AB restarts empty|B loads its snapshot}
operator connects to {AB|BC|ABC}
+{2s|11s} {rerun|rerun|y reaches ABC}
y claims {again|the rerun}
y's commit to {A|B|C|AB|AC|BC|AC|BC} is lost
y commits
{|||B restarts empty|A gets x's messages|B gets x's messages}
+{2s|11s} z claims {again|the first rerun}
z commits
+{2s|60s} z {scans|claims again|claims the first rerun}
z commits
`

// A rival's claim reaches some nodes before a commit, and the others afterwards.
const claimAcrossACommit = `nodes ABC with catch-up and overlap
x connects to {AB|ABC}
x claims {again|the rerun}
y's claim to {A|B|C|AB|AC} {arrives|is answered} after {0.2s|0.4s|0.9s}
y claims {again|the rerun} ...
x's commit to {A|B|C} {is lost|arrives after 0.2s|arrives after 0.9s}
x commits
y commits
+2s z claims {again|the rerun}
z commits
`

func TestDrawnScenesAreSafe(t *testing.T) {
	player.Draw(t, long.Size[uint64](500, 30))
}

func TestDrawnScenesReplay(t *testing.T) {
	player.Replay(t, long.Size[uint64](50, 5))
}

func TestEachSceneOfTwoClaimsAndOneLossIsSafe(t *testing.T) {
	long.Test(t)
	player.Enumerate(t, `nodes ABC with overlap
x claims
x commits on {A|AB|ABC}
{A|C|AB|AC} {restarts empty|is flushed|loads its snapshot|gets x's last commit}
y reaches {AB|AC|BC|ABC}
y claims
{+2s|+11s} y claims again
y commits
`)
}

// starts checks that a tick starts again only as a rerun, and only once for each request.
type starts struct {
	mu       sync.Mutex
	ticks    []time.Time
	requests []*jobscript.Control
}

func (s *starts) add(out *scenes.Script, g *claim.Grant, request *jobscript.Control) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if g.Rerun {
		if slices.Contains(s.requests, request) {
			out.Unsafe("one request has started two runs")
		}
		s.requests = append(s.requests, request)
	} else if slices.ContainsFunc(s.ticks, g.At.Equal) {
		out.Unsafe("the tick of %s has started twice", g.At.Format("15:04"))
	}
	s.ticks = append(s.ticks, g.At)
}
