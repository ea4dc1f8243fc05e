package redisaddr_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/redis/redisaddr"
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
		{"redis://s1:1?master_name=R%26D%3D1", "redis://s1:1?master_name=R%26D%3D1"},
		{"redis://s1?master_name=m", "redis://s1?master_name=m"},
		{"rediss://s1:1?master_name=m&skip_verify=true", "rediss://s1:1?master_name=m&skip_verify=true"},
		{"redis://:a&amp;db=1@s1:1?master_name=m&password=a%26password%3Db%26amp%3Bdb%3D1",
			"redis://s1:1?master_name=m"},
		{"redis://s1:1?master_name=m&pass%77ord=secret", "redis://s1:1?master_name=m"},
	} {
		addr, want := c[0], c[1]
		if err := redisaddr.Check(addr); err != nil {
			t.Errorf("Check(%q): %v", addr, err)
		}
		if got := redisaddr.Name(addr); got != want || !redisaddr.Same(addr, got) {
			t.Errorf("Name(%q) = %q, want the same group as %q", addr, got, want)
		}
		if got := redisaddr.HasCredentials(addr); got != (addr != want) {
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
		if got := redisaddr.Same(group, other); got != want {
			t.Errorf("Same(%q, %q) = %v, want %v", group, other, got, want)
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
		{group + "%26password%3Dsecret", "percent-encoded"},
		{group + "%2526password%253Dsecret", "percent-encoded"},
		{group + "%26password=secret", "percent-encoded"},
		{group + "%26addr%3Ds2:1", "percent-encoded"},
		{group + "%26sentinel_password%3Dsecret", "master_name: its value contains a further option"},
		{group + "%3Bpassword%3Dsecret", "master_name: its value contains a further option"},
		{group + "&client_name=a%26password%3Dsecret", "percent-encoded"},
		{group + "&username=a%26password%3Dsecret", "percent-encoded"},
		{"redis://s1:1?master_name%3Dm%26password%3Dsecret", "percent-encoded"},
		{"redis://s1%3Fmaster_name%3Dm%26password%3Dsecret", "percent-encoded"},
		{"redis%3A%2F%2F%3Asecret%40s1%3A1%3Fmaster_name%3Dm", "percent-encoded"},
		{group + "&amp;password=secret", "has &amp; between"},
		{group + "&password=secret&amp;amp;db=1", "has &amp; between"},
		{group + "&#38;password=secret", "has &#38; between"},
		{group + `\u0026password=secret`, `has \u0026 between`},
		{"redis://s1:1?addr=s2:1&amp;master_name=m", "has &amp; between"},
		{group + "&password=secret&sentinel_password=secret", "sentinel_password; write the sentinels'"},
		{group + "&password=secret&sentinelUsername=secret", "before the host"},
		{group + "&password=secret&ssl=true", "ssl; remove it"},
		{group + "&password=secret&socket_timeout=1", "is unknown; remove it"},
		{group + "&pwd=secret", "the options username and password"},
		{group + "&addr=s2", "addr=s2:26379"},
		{"rediss-sentinel://:secret@s1:1/0", "write rediss://:sentinel-password"},
		{"valkeys+sentinel://:secret@s1:1/0", "write rediss://:sentinel-password"},
		{"sentinel+rediss://:secret@s1:1/0", "write rediss://:sentinel-password"},
		{"redis+sentinels://:secret@s1:1/0", "rediss://"},
		{"rediss://s1:1,s2:1?master_name=m", "write rediss://:sentinel-password"},
		{"rediss://s1:1/m?master_name=m", "write rediss://host"},
		{group + "&replica_only=true", "locks need the primary"},
		{group + "&route_randomly=true", "locks need the primary"},
		{group + "&route_by_latency=true", "locks need the primary"},
	} {
		addr, want := c[0], c[1]
		text := fmt.Sprint(redisaddr.Check(addr), " ", redisaddr.Name(addr))
		if !strings.Contains(text, want) || strings.Contains(text, "secret") {
			t.Errorf("%s: got %s, want %q and no password", addr, text, want)
		}
	}
}

func TestAGroupsAddressGetsTheUsualWarnings(t *testing.T) {
	t.Parallel()
	got := fmt.Sprint(redisaddr.Warnings("redis://secret@:1?master_name=m&read_timeout=1s"))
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
		if got := redisaddr.DatabaseOf(addr); got != want {
			t.Errorf("DatabaseOf(%q) = %q, want %q", addr, got, want)
		}
	}
}

func TestAGroupWithoutAPortIsWarnedOfTheUsualOne(t *testing.T) {
	t.Parallel()
	for addr, want := range map[string]bool{
		"redis://s1?master_name=m":       true,
		"redis://[::1]:/1?master_name=m": true,
		"redis://s1:6379?master_name=m":  false,
		"redis://s1":                     false,
	} {
		if got := fmt.Sprint(redisaddr.Warnings(addr)); strings.Contains(got, "26379") != want {
			t.Errorf("%s: got %s, want a warning: %v", addr, got, want)
		}
	}
}
