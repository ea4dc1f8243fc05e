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

// SameAddr reports whether two addresses name the same server. It compares their normalized text
// and does not resolve host names.
func SameAddr(a, b string) bool {
	optionsA, _, errA := parseAddr(a)
	optionsB, _, errB := parseAddr(b)
	if errA != nil || errB != nil {
		return a == b
	}
	return optionsA.Network == optionsB.Network && canonical(optionsA.Addr) == canonical(optionsB.Addr)
}

// canonical normalizes a host:port address.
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

// CheckAddr validates an address without connecting.
func CheckAddr(addr string) error {
	_, _, err := parseAddr(addr)
	return err
}

// parseAddr returns the go-redis options for an address, and its display name without the password.
// It ignores white space around the address, which strings.Split leaves in a list.
func parseAddr(addr string) (*redis.Options, string, error) {
	if addr = strings.TrimSpace(addr); addr == "" {
		return nil, "", errors.New("address is empty: check for an unset variable or a trailing comma")
	}
	parts := splitAddr(addr)
	options, problem := parts.parse(addr)
	if problem != "" {
		if urlInList.MatchString(addr) {
			problem = problemList
		}
		name := redact(addr)
		if problem == problemUnknownPort && parts.scheme == "" {
			name = redactPort(name)
		}
		return nil, "", fmt.Errorf("address %s: %s", safetext.Quoted(name), problem)
	}
	return options, AddrName(addr), nil
}

// AddrName returns the display name of an address, without credentials.
func AddrName(addr string) string { return safetext.Text(redact(addr)) }

// redact removes every part of an address that could be a secret.
func redact(addr string) string {
	parts := splitAddr(strings.TrimSpace(addr))
	u, err := url.Parse(parts.scheme + parts.rest)
	switch {
	case parts.scheme == "" && hostPortProblem(parts.rest) == "":
		return parts.rest
	case parts.scheme == "" || err != nil:
		return parts.scheme + redactPort(parts.hostPort)
	}
	query := u.Query()
	for option := range query {
		// An option that go-redis does not know could hold a password, whatever its name.
		if _, err := redis.ParseURL("rediss://host?" + url.QueryEscape(option) + "="); err != nil {
			query.Del(option)
		}
	}
	u.RawQuery, u.Fragment = query.Encode(), ""
	return u.String()
}

// redactPort hides a port that contains letters. If the host was omitted, as in user:secret, the
// apparent port is a password.
func redactPort(hostPort string) string {
	ipv6 := ""
	if strings.HasPrefix(hostPort, "[") {
		ipv6 = hostPort[:strings.IndexByte(hostPort, ']')+1]
	}
	host, port, _ := strings.Cut(hostPort[len(ipv6):], ":")
	if !strings.ContainsFunc(port, isLetter) {
		return hostPort
	}
	return ipv6 + host + ":..."
}

// addrParts is an address split into its parts. The address need not be valid.
type addrParts struct {
	scheme            string // including ://; empty if there is none
	user              string // user and password
	userWithoutScheme bool   // the credentials do not follow a scheme
	rest              string // everything after the credentials
	hostPort          string
}

// splitAddr splits an address. Credentials can contain any character, including URL delimiters, so
// they extend to the last @. The exception is a socket path, which can contain an @ itself.
func splitAddr(addr string) (p addrParts) {
	p.scheme, p.rest = cutScheme(addr)
	isPath := strings.EqualFold(p.scheme, "unix://") && strings.HasPrefix(p.rest, "/")
	if at := strings.LastIndexByte(p.rest, '@'); at >= 0 && !isPath {
		p.user, p.rest = p.rest[:at], p.rest[at+1:]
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

func isLetter(r rune) bool { return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || r > 127 }
