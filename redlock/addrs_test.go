package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
)

// Regression test: comparing all pairs of addresses took minutes.
func TestThousandsOfAddressesAreRefusedAtOnce(t *testing.T) {
	t.Parallel()
	long.Test(t)
	var different, same, huge []string
	for i := range 10_000 {
		different = append(different, fmt.Sprintf("127.0.%d.%d:1", i/250, i%250))
		same = append(same, "127.0.0.1:1")
	}
	for range 10 {
		huge = append(huge, strings.Repeat("redis", 1<<18))
	}
	for wantMsg, addrs := range map[string][]string{
		"Addrs: 10000 nodes, at most 64": different, "Addrs[0] and Addrs[64]": same,
		"Addrs[9]: bad": huge,
	} {
		_, err := fixture.NewClient(t, redlock.Config{Addrs: addrs})
		fixture.WantErr(t, err, redlock.ErrInvalid)
		if text := fmt.Sprint(err); !strings.Contains(text, wantMsg) || len(text) > 20_000 {
			t.Errorf("got %d bytes, %.500s; want %q", len(text), text, wantMsg)
		}
	}
}

// An error must not quote a megabyte of invalid input.
func TestErrorsTruncateLongInput(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("ql:", 1<<19)
	valid := []string{"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"}
	c, err := fixture.NewClient(t, redlock.Config{Addrs: valid})
	if err != nil {
		t.Fatal(err)
	}
	_, ofConfig := fixture.NewClient(t, redlock.Config{Addrs: valid, Identity: long, Prefix: long})
	_, ofName := c.TryLock(t.Context(), long)
	_, ofHandle := c.Resume(t.Context(), long)
	for what, err := range map[string]error{
		"Config": ofConfig, "a name": ofName, "a handle": ofHandle, "Admit": c.Admit(t.Context(), long),
	} {
		fixture.WantErr(t, err, redlock.ErrInvalid)
		if n := len(fmt.Sprint(err)); n > 2000 {
			t.Errorf("%s: an error of %d bytes", what, n)
		}
	}
}

// Unusual addresses that were always accepted still work. One warning says how they are
// interpreted.
func TestMisleadingAddressesLogAWarning(t *testing.T) {
	t.Parallel()
	var logs fixture.LogBuffer
	_, err := fixture.NewClient(t, redlock.Config{Logger: logs.Logger(), Addrs: []string{
		"redis://:secret@:1", "redis://127.0.0.1:2?pool_size=5", "redis://secret@127.0.0.1:3?pool_size=6"}})
	if err != nil {
		t.Fatal(err)
	}
	text := logs.String()
	for _, want := range []string{
		"Addrs[0] (redis://:1): has no host and means localhost:1",
		"Addrs[1] (redis://127.0.0.1:2?pool_size=5), Addrs[2] (redis://127.0.0.1:3?pool_size=6):" +
			" has options without effect",
		"Addrs[2] (redis://127.0.0.1:3?pool_size=6): has a user and no password",
	} {
		if strings.Count(text, want) != 1 {
			t.Errorf("want %q once in\n%s", want, text)
		}
	}
	if strings.Count(text, `level=WARN msg="redlock: Addrs`) != 3 || strings.Contains(text, "secret") {
		t.Errorf("want three warnings and no password in\n%s", text)
	}
}

// A user's client with a custom dialer can have any text as its address.
func TestAddressesOfUserClientsAreSafeToPrint(t *testing.T) {
	t.Parallel()
	for addr, name := range map[string]string{
		"127.0.0.1\x1b[1m:1":         `client 1 (127.0.0.1\x1b[1m:1)`,
		"u:secret@127.0.0.1:1":       "client 1 (127.0.0.1:1)",
		"redis://:secret@127.0.0.1:": "client 1 (redis://127.0.0.1:)",
	} {
		client := redis.NewClient(&redis.Options{Addr: addr, Dialer: noDial})
		t.Cleanup(func() { client.Close() })
		c, err := fixture.NewClient(t, redlock.Config{Redis: []redis.UniversalClient{client}})
		if err != nil {
			t.Fatal(err)
		}
		_, err = c.TryLock(t.Context(), "k")
		fixture.WantErr(t, err, redlock.ErrNoQuorum)
		for _, text := range []string{fmt.Sprint(err), c.String()} {
			if !strings.Contains(text, name) || !safetext.IsPlain(text) || strings.Contains(text, "secret") {
				t.Errorf("got %q, want %q in it", text, name)
			}
		}
		_, err = fixture.NewClient(t, redlock.Config{Redis: []redis.UniversalClient{client,
			redis.NewClient(client.Options())}})
		if text := fmt.Sprint(err); !strings.Contains(text, "the same address twice") ||
			strings.Contains(text, "secret") {
			t.Errorf("got %q, want the same address twice", text)
		}
	}
}

// noDial is a dialer that always fails, so that a client connects to nothing.
func noDial(context.Context, string, string) (net.Conn, error) {
	return nil, errors.New("no network")
}
