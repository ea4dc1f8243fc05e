package goredis

import (
	"testing"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

func TestSlotOfPrefix(t *testing.T) {
	t.Parallel()
	// 0x31C3 is the check value of CRC-16/XMODEM.
	slots := map[string]int{"{123456789}": 0x31C3, "a{foo}{b}:": 12182, "{06S}": 0}
	for prefix, want := range slots {
		if got := slotOf(prefix); got != want || !redisnode.HasHashTag(prefix) {
			t.Errorf("%q: slot %d, want %d", prefix, got, want)
		}
	}
}

func TestPrefixWithoutHashTag(t *testing.T) {
	t.Parallel()
	for prefix, want := range map[string]string{
		"": "{myapp}:", "{}": "{myapp}:", "billing:": "{billing}:", "{a": "{a}:", "{}{a}": "{a}:",
		"}a{": "{a}:", "it's\x1b": "{myapp}:",
	} {
		if got := redisnode.SuggestPrefix(prefix); got != want || redisnode.HasHashTag(prefix) {
			t.Errorf("%q: has a tag: %t, suggestion %q; want none and %q", prefix,
				redisnode.HasHashTag(prefix), got, want)
		}
	}
}

func TestMemberAddress(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		host         any
		port         int64
		origin, want string
	}{
		{"10.0.0.2", 7000, "seed:6379", "10.0.0.2:7000"},
		{"fd00::2", 7000, "seed:6379", "[fd00::2]:7000"},
		{"", 7000, "seed:6379", "seed:7000"},
		{nil, 7000, "seed:6379", "seed:7000"},
		{"10.0.0.2", 0, "seed:6379", "10.0.0.2:6379"},
		{"127.0.0.1", 7000, "seed:6379", "seed:7000"},
		{"127.0.0.2", 7000, "localhost:6379", "127.0.0.2:7000"},
		{"", 7000, "/run/redis.sock", "127.0.0.1:7000"},
	} {
		if got, ok := parseMember([]any{c.host, c.port}, c.origin); !ok || got.Addr != c.want {
			t.Errorf("%+v: got %q, %t", c, got.Addr, ok)
		}
	}
}

func TestParseMembers(t *testing.T) {
	t.Parallel()
	const (
		self  = "a 127.0.0.1:1@2 myself,master - 0 0 1 connected 0-99 [5->-b]\n"
		other = "b 127.0.0.1:3@4 master - 0 0 2 connected 100-16383\n" +
			"c 127.0.0.1:5@6 slave b 0 0 2 connected\n"
	)
	for reply, want := range map[string]redisinfo.Members{
		self + other: {},
		"d :0@0 slave,fail,noaddr a 0 0 1 disconnected\n" + self:  {Replicas: 1, Gone: 1},
		self + "d 127.0.0.1:7@8 slave - 0 0 1 connected\n":        {Replicas: 1},
		self + "d 127.0.0.1:7@8 handshake - 0 0 0 connected\n":    {},
		self + "d 127.0.0.1:7@8 master,fail? - 0 0 1 connected\n": {SlotlessPrimary: true},
	} {
		if got, ok := redisinfo.ParseMembers(reply); !ok || got != want {
			t.Errorf("%q: got %+v, %t; want %+v", reply, got, ok, want)
		}
	}
	for _, reply := range []string{"", "\n", other, self + self, self + "d slave a\n",
		self + other[:len(other)-1], "a 127.0.0.1:1@2 myself,slave b 0 0 1 connected\n" + other} {
		if got, ok := redisinfo.ParseMembers(reply); ok {
			t.Errorf("%q: got %+v, want it rejected", reply, got)
		}
	}
}
