package redisaddr

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// This file checks the host and the port of an address.

// dialProblem is like hostPortProblem, but also rejects a service name unknown to this machine.
func dialProblem(hostPort string) string {
	if problem := hostPortProblem(hostPort); problem != "" {
		return problem
	}
	_, port, _ := net.SplitHostPort(hostPort)
	if n, err := net.LookupPort("tcp", port); err != nil || n == 0 {
		return problemUnknownPort
	}
	return ""
}

// characterProblem reports characters that no host or port contains, and names the likely mistake.
func characterProblem(hostPort string) string {
	switch {
	case strings.Contains(hostPort, "tcp://"):
		return problemKubernetes
	case strings.ContainsAny(hostPort, "\"'`“”‘’"):
		return "it has quotes; remove them"
	case strings.Contains(hostPort, "："):
		return "it has a full-width colon; use an ASCII colon, as in host:6379"
	case strings.ContainsAny(hostPort, "${}<>"):
		return problemVariable
	case strings.ContainsAny(strings.Trim(hostPort, separators), separators):
		return problemList
	case strings.ContainsAny(hostPort, separators):
		return fmt.Sprintf("remove the stray %q", hostPort[strings.IndexAny(hostPort, separators)])
	}
	return invalidCharacter("an address", hostPort, unicode.IsPrint)
}

// hostPortProblem describes what is wrong with a host and port, or returns "". Without this check a
// dial would fail much later, or reach the wrong server.
func hostPortProblem(hostPort string) string {
	if problem := characterProblem(hostPort); problem != "" {
		return problem
	}
	host, port, err := net.SplitHostPort(hostPort)
	var bad *net.AddrError
	switch {
	case strings.HasPrefix(hostPort, "unix:/"), strings.Contains(hostPort, "/") &&
		!strings.Contains(hostPort, ":"):
		return problemSocket
	case strings.Contains(hostPort, "/"):
		return "only a URL can contain a /, as in redis://host:6379/1 for database 1"
	case errors.As(err, &bad) && strings.HasPrefix(bad.Err, "missing port"):
		return "the port is missing, as in host:6379"
	case err != nil && strings.Contains(hostPort, "::"):
		return problemIPv6
	case err != nil:
		return "it is not host:port"
	case host == "":
		return "the host is empty"
	case port == "":
		return "the port is empty"
	}
	if problem := hostProblem(host); problem != "" {
		return problem
	}
	return portProblem(port)
}

// hostProblem accepts any name that a resolver might know, including names with _ or non-ASCII
// letters.
func hostProblem(host string) string {
	if _, err := netip.ParseAddr(host); err == nil {
		return ""
	}
	switch {
	case len(host) > 255:
		return fmt.Sprintf("the host has %d bytes; the limit is 255", len(host))
	case strings.Contains(host, ":"):
		return problemIPv6
	}
	for label := range strings.SplitSeq(strings.TrimSuffix(host, "."), ".") {
		if label == "" || label[0] == '-' || label[len(label)-1] == '-' {
			return "a part of the host is empty"
		}
	}
	return invalidCharacter("a host", host, func(r rune) bool {
		inWord := unicode.IsLetter(r) || unicode.IsDigit(r) || unicode.IsMark(r)
		return inWord || strings.ContainsRune("-_.", r)
	})
}

// portProblem checks only the characters of a service name; dialProblem looks the name up.
func portProblem(port string) string {
	if n, err := strconv.Atoi(port); err == nil {
		if n < 1 || n > 65535 {
			return "the port must be from 1 to 65535"
		}
		return ""
	}
	return invalidCharacter("a port", port, func(r rune) bool {
		inASCIIWord := r < utf8.RuneSelf && (unicode.IsLetter(r) || unicode.IsDigit(r))
		return inASCIIWord || strings.ContainsRune("-_.+", r)
	})
}

// invalidCharacter reports the first character of text that is not allowed, or returns "".
func invalidCharacter(what, text string, allowed func(rune) bool) string {
	i := strings.IndexFunc(text, func(r rune) bool { return !allowed(r) })
	if i < 0 {
		return ""
	}
	_, size := utf8.DecodeRuneInString(text[i:])
	return fmt.Sprintf("%s cannot contain %s", what, safetext.Text(text[i:i+size]))
}
