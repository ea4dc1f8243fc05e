//go:build unix

package proctest

import (
	"bufio"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/internal/testing/release"
)

const (
	contenderTTL = 4 * time.Second
	enoughHolds  = 300 // of each version
)

// Two clients of the last release and two new ones compete for a lock on three servers.
func TestReleasedClientsShareServersWithNewOnes(t *testing.T) {
	t.Parallel()
	const program = "./testdata/contender"
	older, newer := release.Build(t, program+"/main.go"), filepath.Join(t.TempDir(), "contender")
	if out, err := exec.Command("go", "build", "-o", newer, program).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, policy := range []string{"noeviction", "volatile-lru"} {
		t.Run(policy, func(t *testing.T) {
			c := &contention{T: t, nodes: redisproc.ForTest(t, 3,
				redisproc.WithConfig("maxmemory 6mb", "maxmemory-policy "+policy))}
			realclient.Admitted(t, realclient.Config("", contenderTTL, c.nodes.Addrs()...))
			stops := []func(){c.start("old", older), c.start("old", older),
				c.start("new", newer), c.start("new", newer)}
			evicted := 0
			realclient.Eventually(t, "both versions have held the lock", func() error {
				if policy != "noeviction" {
					evicted += c.crowdOut()
				}
				return c.lacksHolds()
			})
			for _, stop := range stops {
				stop()
			}
			c.checkHolds()
			t.Logf("%d old and %d new holds; a node lost the counter %d times",
				c.count("old"), c.count("new"), evicted)
			if policy != "noeviction" && evicted == 0 {
				t.Error("the counter was never evicted")
			}
		})
	}
}

// A contention collects what the contenders print.
type contention struct {
	*testing.T
	nodes redisproc.Nodes

	mu    sync.Mutex // guards holds
	holds []printedHold
}

type printedHold struct {
	version      string
	token        uint64
	began, ended int64
}

// start starts a contender. stop waits until it has ended.
func (c *contention) start(version, binary string) (stop func()) {
	args := append([]string{contenderTTL.String()}, c.nodes.Addrs()...)
	cmd := exec.CommandContext(c.Context(), binary, args...)
	cmd.Stderr = os.Stderr
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	realclient.Must(c, inErr, outErr, cmd.Start())
	var reading sync.WaitGroup
	reading.Go(func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			h := printedHold{version: version}
			_, err := fmt.Sscan(lines.Text(), &h.token, &h.began, &h.ended)
			if err == nil {
				c.mu.Lock()
				c.holds = append(c.holds, h)
				c.mu.Unlock()
			}
		}
	})
	return func() {
		realclient.Must(c, in.Close())
		reading.Wait()
		realclient.Must(c, cmd.Wait())
	}
}

// crowdOut fills the servers with another application's pages, and then with a value as large as
// their memory, which evicts all that has a TTL. It returns how many have lost the counter.
func (c *contention) crowdOut() (evicted int) {
	page := strings.Repeat("x", 50_000)
	for _, n := range c.nodes {
		for i := range 120 {
			_, _ = n.Do(c.Context(), "SET", fmt.Sprint("page:", i), page, "EX", 3600) // may be refused
		}
		_, _ = n.Do(c.Context(), "SETRANGE", "burst", 6<<20, "x")
		if realclient.Do(c, n, "EXISTS", "ql:h:order") == "0" {
			evicted++
		}
		realclient.Do(c, n, "DEL", "burst")
	}
	return evicted
}

func (c *contention) count(version string) (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, h := range c.holds {
		if h.version == version {
			n++
		}
	}
	return n
}

func (c *contention) lacksHolds() error {
	if older, newer := c.count("old"), c.count("new"); min(older, newer) < enoughHolds {
		return fmt.Errorf("%d old and %d new holds", older, newer)
	}
	return nil
}

// checkHolds checks that each hold began after the previous one had ended, with a larger token.
func (c *contention) checkHolds() {
	slices.SortFunc(c.holds, func(a, b printedHold) int { return cmp.Compare(a.began, b.began) })
	for i, h := range c.holds[1:] {
		if previous := c.holds[i]; previous.ended >= h.began || previous.token >= h.token {
			c.Errorf("got the hold %+v after %+v, want one holder and a larger token", h, previous)
		}
	}
}
