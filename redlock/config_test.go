package redlock_test

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/hermetic"
	"github.com/quorumlock/quorumlock/redlock"
)

// threeAddrs are on loopback, because New starts to connect in the background.
var threeAddrs = []string{"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"}

// sibson/redbeat #230, #92, #218: the renewal interval could be nearly as long as the lease.
func TestInvalidConfigs(t *testing.T) {
	t.Parallel()
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1"})
	twin := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1", DB: 3})
	other := redis.NewClient(&redis.Options{Addr: "[::ffff:127.0.0.1]:01"})
	ring := redis.NewRing(&redis.RingOptions{})
	cluster := redis.NewClusterClient(&redis.ClusterOptions{Addrs: threeAddrs})
	t.Cleanup(func() { client.Close(); twin.Close(); other.Close(); ring.Close(); cluster.Close() })
	type entries = []redis.UniversalClient
	with := func(change func(*redlock.Config)) redlock.Config {
		cfg := redlock.Config{Addrs: threeAddrs}
		change(&cfg)
		return cfg
	}
	for name, c := range map[string]struct {
		cfg      redlock.Config
		wantMsgs []string // one for each invalid field
	}{
		"no node": {redlock.Config{}, []string{"Addrs: no address"}},
		"durations without a unit": {
			redlock.Config{Addrs: threeAddrs, NodeTimeout: 500, ConnectTimeout: 5, RenewEvery: 3},
			[]string{"NodeTimeout 500ns: below 1 ms", "ConnectTimeout 5ns: below 1 ms",
				"RenewEvery 3ns: below 1 ms"}},
		"both kinds": {redlock.Config{Redis: entries{client}, Addrs: threeAddrs},
			[]string{"Redis and Addrs"}},
		"entries of Redis that are no node": {redlock.Config{Redis: entries{
			ring, struct{ *redis.Client }{client}, nil, (*redis.Client)(nil),
			(*redis.ClusterClient)(nil), new(redis.Client), new(redis.ClusterClient), cluster, client}},
			[]string{"Redis[0]: a Ring", "Redis[1]: a struct", "Redis[2]: nil", "Redis[3]: a nil",
				"Redis[4]: a nil", "Redis[5]: an empty", "Redis[6]: an empty",
				"Redis[7]: a *redis.ClusterClient", "set Prefix"}},
		"entries of Redis twice": {redlock.Config{Prefix: "{app}:",
			Redis: entries{cluster, client, twin, cluster}},
			[]string{"Redis[1] and Redis[2]", "Redis[0] and Redis[3]"}},
		"an address twice": {redlock.Config{Addrs: []string{"a:1", "b:1", "a:1"}},
			[]string{"Addrs[0] and Addrs[2]", "a:1"}},
		"an address twice in two spellings": {
			redlock.Config{Addrs: []string{"redis://u:secret@A:1/2", "a:1", "c:1"}},
			[]string{"Addrs[0] and Addrs[1]"}},
		"an address twice, with zeros": {redlock.Config{Addrs: []string{"a:1", "a.:01", "c:1"}},
			[]string{"Addrs[0] and Addrs[1]"}},
		"an IPv6 address twice": {redlock.Config{Addrs: []string{"[::1]:1", "[0:0::1]:1", "c:1"}},
			[]string{"Addrs[0] and Addrs[1]"}},
		"white space": {redlock.Config{Addrs: []string{"a:1", " a:1", " \r"}},
			[]string{"Addrs[0] and Addrs[1]: the same", "Addrs[2]: address is empty"}},
		"all durations": {redlock.Config{Addrs: threeAddrs, TTL: -1, MaxTTL: 1 << 62, NodeTimeout: -1,
			RenewEvery: -5}, []string{"TTL -1ns", "MaxTTL 1281023h", "NodeTimeout -1ns", "RenewEvery -5ns"}},
		"no address": {redlock.Config{Addrs: []string{"a:1", "", "c"}},
			[]string{"Addrs[1]", "Addrs[2]"}},
		"another scheme": {redlock.Config{Addrs: []string{"http://u:secret@a:1", "b:1", "c:1"}},
			[]string{"Addrs[0]"}},
		"a client twice": {redlock.Config{Redis: entries{client, client}},
			[]string{"Redis[0] and Redis[1]"}},
		"a server twice": {redlock.Config{Redis: entries{client, nil, twin}},
			[]string{"Redis[0] and Redis[2]", "Redis[1]"}},
		"a server twice in two spellings": {redlock.Config{Redis: entries{client, other}},
			[]string{"Redis[0] and Redis[1]"}},
		"too many nodes": {redlock.Config{Addrs: make([]string, 65)}, []string{"65 nodes", "Addrs[64]"}},
		"TTL too short": {with(func(c *redlock.Config) { c.TTL = 999 * time.Microsecond }),
			[]string{"TTL 999µs", "at least 3ms"}},
		"TTL negative": {with(func(c *redlock.Config) { c.TTL = -1 }), []string{"TTL -1ns"}},
		"TTL without validity": {with(func(c *redlock.Config) { c.TTL = 2 * time.Millisecond }),
			[]string{"TTL 2ms", "no validity"}},
		"TTL above MaxTTL": {with(func(c *redlock.Config) {
			c.TTL, c.MaxTTL = 11*time.Second, 10*time.Second
		}), []string{"TTL 11s: above MaxTTL 10s"}},
		"MaxTTL huge": {with(func(c *redlock.Config) { c.MaxTTL = math.MaxInt64 }), []string{"MaxTTL"}},
		"TTL huge":    {with(func(c *redlock.Config) { c.TTL = math.MaxInt64 }), []string{"MaxTTL"}},
		"MaxTTL negative": {with(func(c *redlock.Config) { c.MaxTTL = -time.Second }),
			[]string{"MaxTTL -1s"}},
		"NodeTimeout too long": {with(func(c *redlock.Config) { c.NodeTimeout = 3 * time.Second }),
			[]string{"NodeTimeout 3s: above TTL/4, 2.5s"}},
		"NodeTimeout negative": {with(func(c *redlock.Config) { c.NodeTimeout = -1 }),
			[]string{"NodeTimeout -1ns"}},
		"ConnectTimeout negative": {with(func(c *redlock.Config) { c.ConnectTimeout = -1 }),
			[]string{"ConnectTimeout -1ns"}},
		"RenewEvery too long": {with(func(c *redlock.Config) {
			c.TTL, c.RenewEvery = 9*time.Second, 3*time.Second+1
		}), []string{"RenewEvery 3.000000001s: above TTL/3, 3s"}},
		"RenewEvery negative": {with(func(c *redlock.Config) { c.RenewEvery = -1 }),
			[]string{"RenewEvery -1ns"}},
		"DriftFactor negative": {with(func(c *redlock.Config) { c.DriftFactor = -0.01 }),
			[]string{"DriftFactor -0.01"}},
		"DriftFactor too large": {with(func(c *redlock.Config) { c.DriftFactor = 0.5 }),
			[]string{"DriftFactor 0.5"}},
		"DriftFactor NaN": {with(func(c *redlock.Config) { c.DriftFactor = math.NaN() }),
			[]string{"DriftFactor NaN"}},
		"Identity too long": {with(func(c *redlock.Config) {
			c.Identity = strings.Repeat("i", 129)
		}), []string{"Identity"}},
		"Identity not printable": {with(func(c *redlock.Config) { c.Identity = "a\x1b[31m" }),
			[]string{"Identity"}},
		"Identity not UTF-8": {with(func(c *redlock.Config) { c.Identity = "a\xff" }),
			[]string{"Identity"}},
		"Prefix too long": {with(func(c *redlock.Config) {
			c.Prefix = strings.Repeat("p", 1025)
		}), []string{"Prefix"}},
		"Prefix is reserved": {with(func(c *redlock.Config) { c.Prefix = "ql:h:" }),
			[]string{`Prefix "ql:h:"`}},
		"Prefix can form a reserved key": {with(func(c *redlock.Config) { c.Prefix = "q" }),
			[]string{`Prefix "q"`}},
		"Prefix with a CR": {with(func(c *redlock.Config) { c.Prefix = "shop:\r" }),
			[]string{`Prefix "shop:\r"`, "cannot be printed", "stop them all"}},
		"Prefix with quotes": {with(func(c *redlock.Config) { c.Prefix = `"shop:"` }),
			[]string{"Prefix", "has quotes"}},
		"everything at once": {redlock.Config{Addrs: []string{"a:1", "a:1", "b"}, TTL: 10 * time.Second,
			MaxTTL: time.Second, NodeTimeout: time.Minute, RenewEvery: time.Minute, DriftFactor: -1,
			Identity: "\n", Prefix: strings.Repeat("p", 1025)},
			[]string{"Addrs[0] and Addrs[1]", "Addrs[2]", "TTL 10s", "NodeTimeout 1m0s",
				"RenewEvery 1m0s", "DriftFactor -1", "Identity", "Prefix"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := fixture.NewClient(t, c.cfg)
			fixture.WantErr(t, err, redlock.ErrInvalid)
			for _, want := range c.wantMsgs {
				if text := fmt.Sprint(err); !strings.Contains(text, want) {
					t.Errorf("got %q, want it to say %q", text, want)
				}
			}
			if strings.Contains(fmt.Sprint(err), "secret") {
				t.Errorf("the error shows a password: %v", err)
			}
		})
	}
}

func TestValidConfigs(t *testing.T) {
	t.Parallel()
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1"})
	t.Cleanup(func() { client.Close() })
	for name, cfg := range map[string]redlock.Config{
		"addresses alone": {Addrs: threeAddrs},
		"every address form": {Addrs: []string{"localhost:1", "redis://u:p@127.0.0.1:2/3",
			"rediss://127.0.0.1:3", "unix://" + hermetic.SocketPath(t)}},
		"the user's own clients": {Redis: []redis.UniversalClient{client}},
		"edges": {Addrs: threeAddrs, TTL: 12 * time.Second, MaxTTL: redlock.MaxTTL,
			NodeTimeout: 3 * time.Second, RenewEvery: 4 * time.Second, DriftFactor: 1e-9,
			Identity: strings.Repeat("i", redlock.MaxIdentityLen),
			Prefix:   strings.Repeat("p", redlock.MaxNameLen)},
		"the shortest TTL":    {Addrs: threeAddrs, TTL: 3 * time.Millisecond},
		"the longest TTL":     {Addrs: threeAddrs, TTL: redlock.MaxTTL},
		"only a short MaxTTL": {Addrs: threeAddrs, MaxTTL: time.Second},
		"only a long MaxTTL":  {Addrs: threeAddrs, MaxTTL: time.Hour},
		"an unusual identity": {Addrs: threeAddrs, Identity: "pod/4, größer/1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, err := fixture.NewClient(t, cfg)
			if err != nil {
				t.Fatal(err)
			}
			if err := c.Close(); err != nil {
				t.Errorf("Close: %v", err)
			}
		})
	}
	if err := client.Ping(t.Context()).Err(); err != nil &&
		strings.Contains(err.Error(), "client is closed") {
		t.Error("Close closed the user's own client")
	}
}

// The nodes are in memory, because a node that refuses connections causes warnings too.
func TestRiskyConfigsLogAWarning(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		nodes    int
		cfg      redlock.Config
		wantMsgs []string // none: no warning
	}{
		"one node":  {1, redlock.Config{}, nil},
		"two nodes": {2, redlock.Config{}, []string{"even number of nodes, 2", "while 2 of"}},
		"two nodes, hash tag": {2, redlock.Config{Prefix: "{app}:"},
			[]string{"even number", "A whole Redis Cluster is one node"}},
		"three nodes":         {3, redlock.Config{}, nil},
		"four nodes":          {4, redlock.Config{}, []string{"even number of nodes, 4", "while 3 of"}},
		"defaults below 1 ms": {3, redlock.Config{TTL: 3 * time.Millisecond}, nil},
		"no restart guard": {3, redlock.Config{DisableRestartGuard: true},
			[]string{"DisableRestartGuard"}},
		"no guard, two nodes": {2, redlock.Config{DisableRestartGuard: true},
			[]string{"DisableRestartGuard", "even"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var logs fixture.LogBuffer
			c.cfg.Logger = logs.Logger()
			fixture.InBubble(t, c.nodes, func(f *fixture.Fake) { f.User(c.cfg) })
			text := logs.String()
			if got := strings.Count(text, "level=WARN"); (got == 0) != (len(c.wantMsgs) == 0) {
				t.Errorf("%d warnings: %s", got, text)
			}
			for _, want := range c.wantMsgs {
				if !strings.Contains(text, want) {
					t.Errorf("got log %q, want it to say %q", text, want)
				}
			}
			if strings.Contains(text, "level=ERROR") {
				t.Errorf("got log %q, want warnings", text)
			}
		})
	}
}

func TestPasswordsAreNeverShown(t *testing.T) {
	t.Parallel()
	for addr, shown := range map[string]string{ // one node each, so the error names it
		"redis://user:secret@127.0.0.1:1/0": "redis://127.0.0.1:1/0",
		"redis://:secret@127.0.0.1:2":       "redis://127.0.0.1:2",
		"rediss://u:secret@127.0.0.1:3":     "rediss://127.0.0.1:3",
	} {
		var logs fixture.LogBuffer
		var events fixture.EventRecorder
		c, err := fixture.NewClient(t,
			redlock.Config{Logger: logs.Logger(), Observer: events.Observer(), Addrs: []string{addr}})
		if err != nil {
			t.Fatal(err)
		}
		_, err = c.TryLock(t.Context(), "k")
		fixture.WantErr(t, err, redlock.ErrNoQuorum)
		for what, text := range map[string]string{
			"error": fmt.Sprint(err), "error in full": fmt.Sprintf("%+v", err), "log": logs.String(),
			"nodes": fmt.Sprint(events.Changes()),
		} {
			if strings.Contains(text, "secret") {
				t.Errorf("%s: %s", what, text)
			}
		}
		if !strings.Contains(fmt.Sprint(err), shown) {
			t.Errorf("got %v, want the address without its password, %s", err, shown)
		}
	}
}

func TestWhiteSpaceAroundAddressesIsIgnored(t *testing.T) {
	t.Parallel()
	client, err := redlock.New(redlock.Config{
		Addrs:   strings.Split("127.0.0.1:1 , redis://:pw@127.0.0.2:1,\t127.0.0.3:1\r\n", ","),
		Joining: []string{" 127.0.0.3:1"}})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	err = client.Admit(t.Context(), "other:1") // the error lists the nodes; none is contacted
	const want = `["127.0.0.1:1" "redis://127.0.0.2:1" "127.0.0.3:1"]`
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want the nodes %s", err, want)
	}
}
