package redisaddr

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// maxAddr is the length of an address, in bytes, at most. It has room for tokens as passwords.
const maxAddr = 16 << 10

// Same reports whether two addresses name the same server, or the same Sentinel group. It
// compares their normalized text and does not resolve host names.
func Same(a, b string) bool {
	if NamesGroup(a) && NamesGroup(b) {
		return sameGroup(a, b)
	}
	optionsA, _, errA := Parse(a)
	optionsB, _, errB := Parse(b)
	if errA != nil || errB != nil {
		return a == b
	}
	return optionsA.Network == optionsB.Network &&
		Canonical(optionsA.Addr) == Canonical(optionsB.Addr)
}

// Canonical normalizes a host:port address.
func Canonical(addr string) string {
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

// Check validates an address without connecting.
func Check(addr string) error {
	_, err := checkedName(addr)
	return err
}

// checkedName validates the address of a server or of a group, and returns its display name.
func checkedName(addr string) (name string, err error) {
	if NamesGroup(addr) {
		_, name, err = ParseGroup(addr)
	} else {
		_, name, err = Parse(addr)
	}
	return name, err
}

// Parse returns the go-redis options for a server's address, and its display name without the
// password. It ignores white space around the address, which strings.Split leaves in a list.
//
// An error does not quote the address. In a form that is not understood, any part can be a
// password. So can the whole, if a list was split at a comma in one.
func Parse(addr string) (*redis.Options, string, error) {
	if len(addr) > maxAddr {
		return nil, "", fmt.Errorf("bad address: it has %d bytes; the limit is %d: write one"+
			" host:port or one URL", len(addr), maxAddr)
	}
	if addr = normalize(addr); addr == "" {
		return nil, "", errors.New("address is empty: check for an unset variable or a trailing comma")
	}
	parts := splitAddr(addr)
	options, problem := parts.parse(addr)
	if problem == "" {
		return options, safetext.Text(parts.validName(addr)), nil
	}
	switch around := textAround(addr); {
	case around != "":
		problem = around
	case hasListBracket(addr):
		problem = problemBrackets
	case strings.ContainsAny(addr, wideSeparators) && wideList.MatchString(addr):
		problem = problemWideList
	case sentinelSetting.MatchString(addr):
		problem = groupForm
	case urlInList.MatchString(addr):
		problem = problemList
	}
	return nil, "", badAddress(addr, problem)
}

// normalize trims an address, and replaces Valkey's schemes with those of Redis. A node then has
// the same name in handles and in lists of nodes, whichever scheme a client uses.
func normalize(addr string) string {
	const byteOrderMark = "\ufeff" // some editors begin a file with it
	addr = strings.TrimPrefix(strings.TrimSpace(addr), byteOrderMark)
	scheme, rest := cutScheme(strings.TrimSpace(addr))
	switch strings.ToLower(scheme) {
	case "valkey://":
		scheme = "redis://"
	case "valkeys://":
		scheme = "rediss://"
	}
	return scheme + rest
}

// addrParts is an address split into its parts. The address need not be valid.
type addrParts struct {
	scheme            string // including ://; empty if there is none
	userinfo          string // user and password
	userWithoutScheme bool   // the credentials do not follow a scheme
	rest              string // everything after the credentials
	hostPort          string
}

// splitAddr splits an address. Credentials can contain any character, including URL delimiters, so
// they extend to the last @. The exception is a socket path, which can contain an @ itself.
func splitAddr(addr string) (p addrParts) {
	p.scheme, p.rest = cutScheme(addr)
	isPath := strings.EqualFold(p.scheme, "unix://") && strings.HasPrefix(p.rest, "/")
	if userinfo, rest, found := strings.CutLast(p.rest, "@"); found && !isPath {
		p.userinfo = userinfo
		p.rest = rest
		if p.scheme == "" {
			p.scheme, p.rest = cutScheme(p.rest)
			p.userWithoutScheme = true
		}
	}
	p.hostPort = p.rest
	if end := strings.IndexAny(p.rest, "/?#"); end >= 0 && p.scheme != "" {
		p.hostPort = p.rest[:end]
	}
	return p
}

// cutScheme splits off a prefix that has the syntax of a URL scheme.
func cutScheme(addr string) (scheme, rest string) {
	name, rest, ok := strings.Cut(addr, "://")
	invalid := func(r rune) bool { return !isLetter(r) && !strings.ContainsRune("0123456789+-.", r) }
	if !ok || name == "" || strings.ContainsFunc(name, invalid) {
		return "", addr
	}
	return name + "://", rest
}

func isLetter(r rune) bool {
	lower := 'a' <= r && r <= 'z'
	upper := 'A' <= r && r <= 'Z'
	return lower || upper || r > 127
}

// UsesTLS reports whether an address begins with rediss:// or valkeys://.
func UsesTLS(addr string) bool {
	scheme, _ := cutScheme(normalize(addr))
	return strings.EqualFold(scheme, "rediss://")
}

// DatabaseOf returns the number of the database that an address selects, or "" if it is invalid.
func DatabaseOf(addr string) string {
	if NamesGroup(addr) {
		options, _, err := ParseGroup(addr)
		if err != nil {
			return ""
		}
		return strconv.Itoa(options.DB)
	}
	options, _, err := Parse(addr)
	if err != nil {
		return ""
	}
	return strconv.Itoa(options.DB)
}
