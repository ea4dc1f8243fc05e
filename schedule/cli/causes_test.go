package cli

import (
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

func TestCommandsNameTheSettingOrTheFault(t *testing.T) {
	t.Parallel()
	addr := redisproc.ForTest(t, 1).Addrs()[0]
	right := "redis://" + addr + "/3"
	call(t, []string{right}, "admit").want(t, exitOK)
	wantAdvice := func(addr, prefix, advice string) {
		t.Helper()
		for _, command := range []string{"nodes", "jobs"} {
			got := call(t, []string{addr}, "-prefix", prefix, command)
			if strings.Count(got.errors, advice) != 1 || strings.Contains(got.errors, "unavailable") {
				t.Errorf("%s on %s: got %q, want only %q, once", command, addr, got.errors, advice)
			}
		}
	}
	wantAdvice(addr, "", "Redis has keys in database 3")
	wantAdvice(right, "x:", "has other keys: check that -prefix")
	wantAdvice("redis://"+addr+"/99", "", "correct or remove the database number")
	wantAdvice("redis://app:wrong@"+addr, "", "correct the user and password")
	server := redis.NewClient(&redis.Options{Addr: addr})
	defer server.Close()
	if err := server.ConfigSet(t.Context(), "maxmemory", "1").Err(); err != nil {
		t.Fatal(err)
	}
	wantAdvice(right, "", "raise the server's maxmemory")
	wantAdvice(right, "never used:", "raise the server's maxmemory")
}

func TestAnUnknownLeaderComesWithItsCause(t *testing.T) {
	t.Parallel()
	var e election
	e.Lease = redlock.Status{Nodes: 1, Quorum: 1,
		PerNode: []redlock.NodeLock{{Err: fault.ErrReplica}}}
	if got, want := e.describeLeader(), "leader unknown: Redis is read-only"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAMalformedListOfAddressesIsRefused(t *testing.T) {
	t.Parallel()
	const a, b, bracket = "127.0.0.1:1", "127.0.0.2:1", "bad address: it has a bracket"
	for list, want := range map[string]string{
		a + ",,":                                "entry 2: address is empty",
		" ," + a:                                "entry 1: address is empty",
		"[" + a + "]":                           "entry 1: " + bracket,
		"[" + a + "," + b + "]":                 "entry 2: " + bracket,
		`["` + a + `","` + b + `"]`:             "entry 1: " + bracket,
		"[redis://" + a + ",redis://" + b + "]": "entry 2: " + bracket,
		"[::1]":                                 "the port is missing",
	} {
		call(t, []string{list}, "nodes").want(t, exitUsage, want)
	}
}
