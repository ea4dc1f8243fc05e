package redisnode

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// SameAddr reports whether two addresses as configured lead to the same place by their text.
func SameAddr(a, b string) bool {
	optionsA, _, errA := parseAddr(a)
	optionsB, _, errB := parseAddr(b)
	if errA != nil || errB != nil {
		return a == b
	}
	return optionsA.Network == optionsB.Network && canonical(optionsA.Addr) == canonical(optionsB.Addr)
}

// canonical returns the address in one form, however it was written.
func canonical(addr string) string {
	host, port, err := net.SplitHostPort(strings.ToLower(addr))
	if err != nil {
		return addr
	}
	host = strings.TrimSuffix(host, ".")
	if host == "localhost" {
		host = "127.0.0.1"
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		host = ip.Unmap().String()
	}
	if n, err := strconv.Atoi(port); err == nil {
		port = strconv.Itoa(n)
	}
	return net.JoinHostPort(host, port)
}

// CheckAddr says what is wrong with an address, without connecting.
func CheckAddr(addr string) error {
	_, _, err := parseAddr(addr)
	return err
}

// parseAddr reads an address and gives it a name without password.
func parseAddr(addr string) (*redis.Options, string, error) {
	if addr == "" {
		return nil, "", errors.New("address is empty: check for an unset variable or a trailing comma")
	}
	cut := cutAddr(addr)
	options, fault := cut.read(addr)
	if fault != "" {
		name := nameOf(addr)
		if fault == isNoService && cut.scheme == "" {
			name = withoutWords(name)
		}
		return nil, "", fmt.Errorf("address %s: %s", safetext.Quoted(name), fault)
	}
	return options, AddrName(addr), nil
}

// AddrName is an address as it is shown: without credentials.
func AddrName(addr string) string { return safetext.Text(nameOf(addr)) }

// nameOf leaves out whatever may be a secret.
func nameOf(addr string) string {
	cut := cutAddr(addr)
	u, err := url.Parse(cut.scheme + cut.rest)
	switch {
	case cut.scheme == "" && placeFault(cut.rest) == "":
		return cut.rest
	case cut.scheme == "" || err != nil:
		return cut.scheme + withoutWords(cut.place)
	}
	query := u.Query()
	for option := range query {
		// One that go-redis does not know may be a password, whatever it is called.
		if _, err := redis.ParseURL("rediss://host?" + url.QueryEscape(option) + "="); err != nil {
			query.Del(option)
		}
	}
	u.RawQuery, u.Fragment = query.Encode(), ""
	return u.String()
}

// withoutWords leaves out a port with letters: if somebody forgot the host, it is a password.
func withoutWords(place string) string {
	host, port, _ := strings.Cut(place, ":")
	if strings.HasPrefix(place, "[") || !strings.ContainsFunc(port, isLetter) {
		return place
	}
	return host + ":..."
}

// A cutting is an address in parts, whether it makes sense or not.
type cutting struct {
	scheme    string // with ://; "" without one
	user      string // and password
	userFirst bool   // they do not stand behind a scheme
	rest      string // all behind the user
	place     string // host and port
}

// cutAddr takes an address apart. User and password can hold anything, also what ends them in a
// proper URL, so they go as far as the last @. Only the path of a socket can have an @ of its own.
func cutAddr(addr string) (c cutting) {
	c.scheme, c.rest = cutScheme(addr)
	isPath := strings.EqualFold(c.scheme, "unix://") && strings.HasPrefix(c.rest, "/")
	if at := strings.LastIndexByte(c.rest, '@'); at >= 0 && !isPath {
		c.user, c.rest = c.rest[:at], c.rest[at+1:]
		if c.scheme == "" {
			c.scheme, c.rest = cutScheme(c.rest)
			c.userFirst = true
		}
	}
	c.place = c.rest
	if end := strings.IndexAny(c.rest, "/?#"); end >= 0 && c.scheme != "" {
		c.place = c.rest[:end]
	}
	return c
}

// cutScheme cuts off what is a scheme by its form.
func cutScheme(addr string) (scheme, rest string) {
	name, rest, ok := strings.Cut(addr, "://")
	strange := func(r rune) bool { return !isLetter(r) && !strings.ContainsRune("0123456789+-.", r) }
	if !ok || name == "" || strings.ContainsFunc(name, strange) {
		return "", addr
	}
	return name + "://", rest
}

func isLetter(r rune) bool { return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || r > 127 }
