package sim

import (
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/nodetest"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// unharmed exceeds the TTL of every lock.
const unharmed = 24 * time.Hour

// A threat is what a request would do to a key if it, or a copy, arrived now.
type threat struct {
	script string
	leaves time.Duration // of a TTL of unharmed
}

var noThreat = threat{leaves: unharmed}

// threatOf runs a request on a key with this owner token.
func threatOf(r fakenode.Request, owner string) threat {
	f, name := fakenode.Blank(), r.Args[0]
	f.Set(name, owner, unharmed)
	_, _ = f.Run(r) // a script that fails keeps its writes
	if holder, _ := f.Get(name); holder != owner {
		return threat{script: r.Script.Name}
	}
	return threat{script: r.Script.Name, leaves: f.TTL(name)}
}

// harmsCounter reports whether a request lowers a larger fencing counter or shortens its TTL, while
// this owner token has the key. For "", the name is free.
func harmsCounter(r fakenode.Request, owner string) bool {
	const larger = 1 << 52 // than every token
	f, next := fakenode.Blank(), rival{keys: nodetest.KeysOf("", r.Args[0])}
	if owner != "" {
		f.Set(next.keys.Lock, owner, unharmed)
	}
	f.SetHash(next.keys.Hash, map[string]string{"token": strconv.FormatUint(larger, 10)}, unharmed)
	_, _ = f.Run(r)
	return next.counter(f) < larger || f.TTL(next.keys.Hash) < unharmed
}

func worse(a, b threat) threat {
	if b.leaves < a.leaves {
		return b
	}
	return a
}

// threats remembers the requests that were ever sent to one node, even the lost ones. Each is tried
// on the keys of the owner tokens that it names. The first request of each script also stands for
// what that script does to the keys of other owners, and to fencing counters.
type threats struct {
	mu       sync.Mutex // guards all below
	byOwner  map[string]*ownRequests
	scripts  map[*script.Script]bool // that were tried on another owner's key
	toOthers threat

	toCounters string             // a script that harms a fencing counter, or ""
	admissions []fakenode.Request // distinct, oldest first
}

// ownRequests are the distinct requests that name one owner token. They are tried on demand,
// because most tokens never win.
type ownRequests struct {
	all   []fakenode.Request
	tried int
	worst threat
}

func newThreats() *threats {
	return &threats{byOwner: make(map[string]*ownRequests), scripts: make(map[*script.Script]bool),
		toOthers: noThreat}
}

// add records a request.
func (t *threats) add(r fakenode.Request) {
	t.mu.Lock()
	defer t.mu.Unlock()
	isSame := func(other fakenode.Request) bool {
		return other.Script == r.Script && slices.Equal(other.Args, r.Args)
	}
	if r.Script == script.Admit && !slices.ContainsFunc(t.admissions, isSame) {
		t.admissions = append(t.admissions, r)
	}
	for _, arg := range r.Args {
		if !isOwnerToken(arg) {
			continue
		}
		if own := t.of(arg); !slices.ContainsFunc(own.all, isSame) {
			own.all = append(own.all, r)
		}
		if !t.scripts[r.Script] {
			t.scripts[r.Script] = true
			t.toOthers = worse(t.toOthers, threatOf(r, rivalToken))
			if harmsCounter(r, arg) || harmsCounter(r, rivalToken) || harmsCounter(r, "") {
				t.toCounters = r.Script.Name
			}
		}
	}
}

// worst returns the threat that leaves an owner's key the least time.
func (t *threats) worst(owner string) threat {
	t.mu.Lock()
	defer t.mu.Unlock()
	own := t.of(owner)
	for _, r := range own.all[own.tried:] {
		own.worst = worse(own.worst, threatOf(r, owner))
	}
	own.tried = len(own.all)
	return worse(own.worst, t.toOthers)
}

// counterThreat returns the name of a script whose late copy harms a fencing counter, or "".
func (t *threats) counterThreat() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.toCounters
}

// admissionsOf returns the admissions that were ever sent for a dataset, oldest first.
func (t *threats) admissionsOf(identity string) []fakenode.Request {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(t.admissions), func(r fakenode.Request) bool {
		return !slices.Contains(r.Args, identity)
	})
}

// of returns the requests of an owner. Called with t.mu held.
func (t *threats) of(owner string) *ownRequests {
	if t.byOwner[owner] == nil {
		t.byOwner[owner] = &ownRequests{worst: noThreat}
	}
	return t.byOwner[owner]
}

func isOwnerToken(arg string) bool { return vote.Identity(arg) != arg }
