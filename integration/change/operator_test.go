package change

import (
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/nodeplan"
	"github.com/quorumlock/quorumlock/internal/testing/loopback"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// Tests name each node by a letter, and a list by its letters: "ABC".
const (
	clusterNode = "X" // this node is a Redis Cluster
	unreachable = "-" // an address at which no server listens
)

// exitUnsafe is the exit status of "quorumlock lists" if it finds an unsafe list.
const exitUnsafe = 8

// list returns the list with the given letters, none of which is joining.
func list(letters string) nodeplan.List { return nodeplan.List{Addrs: strings.Split(letters, "")} }

// short formats a list with its joining nodes in lower case, and "p" for a placeholder: "ABc".
func short(l nodeplan.List) (letters string) {
	for _, node := range l.Addrs {
		switch {
		case nodeplan.IsPlaceholder(node):
			node = "p"
		case slices.Contains(l.Joining, node):
			node = strings.ToLower(node)
		}
		letters += node
	}
	return letters
}

// An operator has the nodes of one test, and does to them what the guide says.
type operator struct {
	*testing.T
	ttl     time.Duration
	prefix  string
	servers map[string]*redisproc.Node // for the cluster, the primary that has the prefix
	addrs   map[string]string
}

// newOperator starts an empty node for each of the letters.
func newOperator(t *testing.T, ttl time.Duration, letters string) *operator {
	program(t, "quorumlock")
	port, err := loopback.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = port.Close() })
	o := &operator{T: t, ttl: ttl, prefix: "service:", servers: make(map[string]*redisproc.Node),
		addrs: map[string]string{unreachable: port.Addr()}}
	for node := range strings.SplitSeq(letters, "") {
		switch {
		case o.servers[node] != nil:
		case node == clusterNode:
			// The address is that of another member than the one with the keys.
			c := redisproc.ClusterForTest(t, 3, 0)
			o.prefix, o.servers[node], o.addrs[node] = c.Prefix(1), c.Nodes[1], c.Nodes[0].Addr()
		default:
			// Dozens of servers run at once, so let them wake up less often.
			o.servers[node] = redisproc.ForTest(t, 1, redisproc.WithConfig("hz 1"))[0]
			o.addrs[node] = o.servers[node].Addr()
		}
	}
	return o
}

// resolve returns the addresses of nodes. A placeholder is its own address.
func (o *operator) resolve(nodes []string) (addrs []string) {
	for _, node := range nodes {
		if !nodeplan.IsPlaceholder(node) {
			node = o.addrs[node]
		}
		addrs = append(addrs, node)
	}
	return addrs
}

// plan returns the deploys from one list to another.
func (o *operator) plan(from nodeplan.List, to, down string) []nodeplan.Deploy {
	o.Helper()
	deploys, err := nodeplan.Plan(from, list(to).Addrs, list(down).Addrs...)
	if err != nil || len(deploys) == 0 {
		o.Fatalf("plan from %s to %s: got %v, %v", short(from), to, deploys, err)
	}
	return deploys
}

// command runs quorumlock with a list, and returns its exit status and its output.
func (o *operator) command(l nodeplan.List, args ...string) (status int, output string) {
	o.Helper()
	flags := []string{"-prefix", o.prefix, "-timeout", "2s",
		"-addrs", strings.Join(o.resolve(l.Addrs), ",")}
	if len(l.Joining) > 0 {
		flags = append(flags, "-joining", strings.Join(o.resolve(l.Joining), ","))
	}
	out, err := exec.Command(program(o.T, "quorumlock"), append(flags, args...)...).CombinedOutput()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode(), string(out)
	}
	o.check(err)
	return 0, string(out)
}

// admit lets new nodes of a list vote at once.
func (o *operator) admit(l nodeplan.List, nodes []string) {
	o.Helper()
	args := append([]string{"-max-ttl", o.ttl.String(), "admit"}, o.resolve(nodes)...)
	o.awaitStatus("quorumlock admit", 0, func() (int, string) { return o.command(l, args...) })
}

// prepare takes the steps that come before a deploy. The replicas have the list before.
func (o *operator) prepare(before nodeplan.List, d nodeplan.Deploy) {
	o.Helper()
	if len(d.Admit) > 0 {
		o.admit(d.List, d.Admit)
	}
	for _, node := range d.Reset {
		o.do(node, "DEL", o.prefix+"ql:node")
		o.awaitGate(before) // includes that the node votes again
	}
}

// lists runs "quorumlock lists". During a planned change it must never find an unsafe list.
func (o *operator) lists(l nodeplan.List) (status int, output string) {
	o.Helper()
	if status, output = o.command(l, "lists"); status == exitUnsafe {
		o.Fatalf("false alarm from quorumlock lists for %s:\n%s", short(l), output)
	}
	return status, output
}

// awaitGate waits until "quorumlock lists" says that the deploy of a list is complete.
func (o *operator) awaitGate(l nodeplan.List) {
	o.Helper()
	o.awaitStatus("quorumlock lists to accept "+short(l), 0,
		func() (int, string) { return o.lists(l) })
}

// awaitStatus repeats a command until it exits with the wanted status.
func (o *operator) awaitStatus(what string, want int, command func() (int, string)) {
	o.Helper()
	o.await(what, func() error {
		if status, out := command(); status != want {
			time.Sleep(4 * time.Second) // starting a process costs more than other polls
			return fmt.Errorf("exit status %d:\n%s", status, out)
		}
		return nil
	})
}

// do sends a command to a node.
func (o *operator) do(node string, args ...any) {
	o.Helper()
	if _, err := o.servers[node].Do(o.Context(), args...); err != nil {
		o.Fatalf("%v on %s: %v", args, node, err)
	}
}

// kill kills nodes.
func (o *operator) kill(nodes ...string) {
	o.Helper()
	for _, node := range nodes {
		o.check(o.servers[node].Kill())
	}
}

// client returns a client with a list. The caller must close it, because other clients see its list
// as they see that of a replica.
func (o *operator) client(name string, l nodeplan.List) *redlock.Client {
	o.Helper()
	c, err := redlock.New(redlock.Config{
		Addrs: o.resolve(l.Addrs), Joining: o.resolve(l.Joining), Prefix: o.prefix, Identity: name,
		TTL: o.ttl, NodeTimeout: o.ttl / 4, Logger: slog.New(slog.DiscardHandler),
	})
	o.check(err)
	o.Cleanup(func() { _ = c.Close() })
	return c
}

// await polls until try returns nil.
func (o *operator) await(what string, try func() error) {
	o.Helper()
	const timeout = 3 * time.Minute
	for began := time.Now(); ; time.Sleep(250 * time.Millisecond) {
		err := try()
		if err == nil {
			return
		}
		if time.Since(began) > timeout {
			o.Fatalf("waited %v for %s: %v", timeout, what, err)
		}
	}
}

func (o *operator) check(err error) {
	o.Helper()
	if err != nil {
		o.Fatal(err)
	}
}
