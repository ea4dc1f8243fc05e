package redisnode_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/redisnode"
)

// A plan prints the name, so it must be an address of the same group.
func TestTheNameOfAGroupLacksOnlyTheLogins(t *testing.T) {
	t.Parallel()
	for _, c := range [][2]string{
		{"redis://s1:1?master_name=m", "redis://s1:1?master_name=m"},
		{" valkeys://secret:secret@s1:1/3?username=secret&password=secret&master_name=m&addr=s2:1\n",
			"rediss://s1:1/3?master_name=m&addr=s2:1"},
		{"redis://s1:1?master_name=m&password=secret@secret:1/secret=&db=2",
			"redis://s1:1?master_name=m&db=2"},
		{"redis://s1:1?master_name=m&pass%77ord=secret", "redis://s1:1?master_name=m"},
	} {
		addr, want := c[0], c[1]
		if err := redisnode.CheckAddr(addr); err != nil {
			t.Errorf("CheckAddr(%q): %v", addr, err)
		}
		if got := redisnode.AddrName(addr); got != want || !redisnode.SameAddr(addr, got) {
			t.Errorf("AddrName(%q) = %q, want the same group as %q", addr, got, want)
		}
		if got := redisnode.HasCredentials(addr); got != (addr != want) {
			t.Errorf("HasCredentials(%q) = %v", addr, got)
		}
	}
}

func TestAGroupIsKnownByItsNameAndOneSentinel(t *testing.T) {
	t.Parallel()
	const group = "redis://:secret@s1:1?master_name=m&addr=s2:1"
	for other, want := range map[string]bool{
		"redis://S2:1?master_name=m":           true,
		"redis://s3:1?addr=s1:1&master_name=m": true,
		"redis://s1:1?master_name=n&addr=s2:1": false,
		"redis://s3:1?master_name=m":           false,
		"redis://s1:1":                         false,
	} {
		if got := redisnode.SameAddr(group, other); got != want {
			t.Errorf("SameAddr(%q, %q) = %v, want %v", group, other, got, want)
		}
	}
}

func TestErrorsOfAGroupsAddressNameTheMistake(t *testing.T) {
	t.Parallel()
	const group, form = "redis://s1:1?master_name=m", "?master_name=mymaster&addr=s2:26379"
	for _, c := range [][2]string{
		{"redis://s1:1?master_name=", "master_name is empty"},
		{"redis://s1:1?master_name=${NAME}", "master_name: it contains an unexpanded variable"},
		{"redis://s1:1,s2:1?master_name=m", form},
		{"redis://s1:1/m?master_name=m", "invalid database number"},
		{"redis://s1:0?master_name=m", "from 1 to 65535"},
		{"redis://:secret?secret@s1:1?master_name=m", "%3F"},
		{"redis://:secret#secret@s1:1?master_name=m", "%23"},
		{"redis+sentinel://s1:1?master_name=m&password=secret", form},
		{`"` + group + `&password=secret"`, "quotes"},
		{group + " --tls", "rediss://"},
		{group + "&password=secret," + group, "it is a list"},
		{group + "&addr=s2", "takes one host:port"},
		{group + "&addr=s2:1,s3:1", "takes one host:port"},
		{group + "&addr=secret@s2:1", "addr: a host cannot contain @"},
		{group + "&sentinel_password=secret", form},
		{group + "&skip_verify=true", "rediss://"},
		{group + "&db=secret", "the option db"},
		{group + "&passwordsecret", "has no value"},
		{group + "?password=secret", "not separated by &"},
		{group + "&client_name=a,password=secret", "not separated by &"},
		{group + "&password=secret&secret=1", "%26"},
		{group + "&password=secret;secret", "%3B"},
		{group + "&password=secret%", "%25"},
		{group + "&password=secret#secret", "%23"},
		{group + "&password=secret&addr=s2", "takes one host:port"},
		{group + "&password=secret&db=secret", "the option db"},
		{group + "&password=secret&replica_only=true", "locks need the primary"},
		{group + "&replica_only=true", "locks need the primary"},
		{group + "&route_randomly=true", "locks need the primary"},
		{group + "&route_by_latency=true", "locks need the primary"},
	} {
		addr, want := c[0], c[1]
		text := fmt.Sprint(redisnode.CheckAddr(addr), " ", redisnode.AddrName(addr))
		if !strings.Contains(text, want) || strings.Contains(text, "secret") {
			t.Errorf("%s: got %s, want %q and no password", addr, text, want)
		}
	}
}

func TestAGroupsAddressGetsTheUsualWarnings(t *testing.T) {
	t.Parallel()
	got := fmt.Sprint(redisnode.AddrWarnings("redis://secret@:1?master_name=m&read_timeout=1s"))
	for _, want := range []string{"has no host", "has a user and no password", "read_timeout"} {
		if !strings.Contains(got, want) {
			t.Errorf("got %s, want %q", got, want)
		}
	}
}

func TestTheDatabaseOfAGroupIsRead(t *testing.T) {
	t.Parallel()
	for addr, want := range map[string]string{
		"redis://s1:1?master_name=m":                    "0",
		"valkey://s1:1/2?master_name=m&password=secret": "2",
		"redis://s1:1/2?master_name=m&db=3":             "3",
		"redis://s1:1/2?master_name=":                   "",
	} {
		if got := redisnode.DatabaseOf(addr); got != want {
			t.Errorf("DatabaseOf(%q) = %q, want %q", addr, got, want)
		}
	}
}
