package redisnode

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// Addresses come from variables and files, and most faults are made there: a variable is empty, holds
// something else, or was never replaced. An address is refused if it can lead nowhere, or elsewhere
// than it says. What leads somewhere goes on as it is, and AddrDoubts says where.

// read returns the options that the address stands for, or what is wrong with it.
func (c *cutting) read(addr string) (options *redis.Options, fault string) {
	switch {
	case c.userFirst:
		return nil, "credentials must follow redis://, as in redis://user:password@host:6379"
	case strings.ContainsFunc(c.rest, unicode.IsSpace):
		return nil, "it contains white space"
	case c.scheme == "":
		return &redis.Options{Network: "tcp", Addr: addr}, dialFault(addr)
	}
	options, err := redis.ParseURL(addr)
	if err != nil || strings.Contains(addr, "#") { // what follows a # would be left out without a word
		return nil, c.urlFault()
	}
	if options.Network == "tcp" {
		fault = dialFault(options.Addr)
	}
	return options, fault
}

const (
	isKubernetes = "it contains tcp://, like the variables that Kubernetes sets; use host:port"
	isSocket     = "write a Unix socket as unix:///path"
	isVersion6   = "an IPv6 address needs brackets, as in [::1]:6379"
	isVariable   = "it contains an unexpanded variable"
	isNoService  = "the port is neither a number from 1 to 65535 nor a known service;" +
		" write host:port, as in host:6379"
)

// dialFault is placeFault, and also refuses a port name that this machine does not know.
func dialFault(place string) string {
	if fault := placeFault(place); fault != "" {
		return fault
	}
	_, port, _ := net.SplitHostPort(place)
	if n, err := net.LookupPort("tcp", port); err != nil || n == 0 {
		return isNoService
	}
	return ""
}

// signFault finds what stands in no host and no port, and mostly comes from the same mistake.
func signFault(place string) string {
	switch {
	case strings.Contains(place, "tcp://"):
		return isKubernetes
	case strings.ContainsAny(place, "\"'`“”‘’"):
		return "it has quotes; remove them"
	case strings.ContainsAny(place, "${}<>"):
		return isVariable
	case strings.ContainsAny(place, ",;|"):
		return "it is a list; pass each address separately"
	}
	return strangeIn("an address", place, unicode.IsPrint)
}

// placeFault says what is wrong with a host and port, or returns "". A dial would say so only much
// later, or reach something else.
func placeFault(place string) string {
	if fault := signFault(place); fault != "" {
		return fault
	}
	host, port, err := net.SplitHostPort(place)
	var bad *net.AddrError
	switch {
	case strings.HasPrefix(place, "unix:/"), strings.Contains(place, "/") && !strings.Contains(place, ":"):
		return isSocket
	case strings.Contains(place, "/"):
		return "only a URL can contain a /, as in redis://host:6379/1 for database 1"
	case errors.As(err, &bad) && strings.HasPrefix(bad.Err, "missing port"):
		return "the port is missing, as in host:6379"
	case err != nil && strings.Contains(place, "::"):
		return isVersion6
	case err != nil:
		return "it is not host:port"
	case host == "":
		return "the host is empty"
	case port == "":
		return "the port is empty"
	}
	if fault := hostFault(host); fault != "" {
		return fault
	}
	return portFault(port)
}

// hostFault leaves alone what a resolver could know, such as names with _ or letters beyond ASCII.
func hostFault(host string) string {
	if _, err := netip.ParseAddr(host); err == nil {
		return ""
	}
	switch {
	case len(host) > 255:
		return fmt.Sprintf("the host has %d bytes; the limit is 255", len(host))
	case strings.Contains(host, ":"):
		return isVersion6
	}
	for label := range strings.SplitSeq(strings.TrimSuffix(host, "."), ".") {
		if label == "" || label[0] == '-' || label[len(label)-1] == '-' {
			return "a part of the host is empty"
		}
	}
	return strangeIn("a host", host, func(r rune) bool {
		return unicode.IsLetter(r) || unicode.IsDigit(r) || unicode.IsMark(r) || strings.ContainsRune("-_.", r)
	})
}

// portFault checks only the characters of a service name; dialFault looks the name up.
func portFault(port string) string {
	if n, err := strconv.Atoi(port); err == nil {
		if n < 1 || n > 65535 {
			return "the port must be from 1 to 65535"
		}
		return ""
	}
	return strangeIn("a port", port, func(r rune) bool {
		return r < utf8.RuneSelf && (unicode.IsLetter(r) || unicode.IsDigit(r)) || strings.ContainsRune("-_.+", r)
	})
}

// strangeIn names the first character that cannot be in a host or port.
func strangeIn(what, text string, can func(rune) bool) string {
	i := strings.IndexFunc(text, func(r rune) bool { return !can(r) })
	if i < 0 {
		return ""
	}
	_, size := utf8.DecodeRuneInString(text[i:])
	return fmt.Sprintf("%s cannot contain %s", what, safetext.Text(text[i:i+size]))
}

// urlFault says what is wrong with what go-redis refuses as an URL. Its reasons quote what they are
// about, so user and password are left out: without a fault then, it was in them.
func (c *cutting) urlFault() string {
	scheme := strings.ToLower(c.scheme)
	switch {
	case scheme == "tcp://", strings.Contains(c.rest, "tcp://"):
		return isKubernetes
	case scheme != "redis://" && scheme != "rediss://" && scheme != "unix://":
		return "it is not host:port, redis://, rediss:// (TLS) or unix://"
	}
	_, err := redis.ParseURL(c.scheme + c.rest)
	if err == nil && strings.Contains(c.rest, "#") {
		return "it contains a #; the text after it would be ignored"
	}
	if err == nil {
		return c.userFault()
	}
	if fault := signFault(c.place); fault != "" {
		return fault
	}
	var bad *url.Error // it repeats the address
	if errors.As(err, &bad) {
		if _, port, _ := strings.Cut(c.place, ":"); strings.ContainsFunc(port, isLetter) {
			return "the port is not a number"
		}
		err = bad.Err
	}
	text := strings.TrimPrefix(err.Error(), "redis: ")
	return safetext.Text(text[:min(len(text), 200)])
}

// userFault says what is wrong with a user and password. Real ones may have braces, so only one that is
// a variable from end to end counts as that.
func (c *cutting) userFault() string {
	user, password, _ := strings.Cut(c.user, ":")
	if variable.MatchString(user) || variable.MatchString(password) {
		return isVariable
	}
	return "a user or password needs " + escapes(c.user)
}

// escapes says how to write what a user or password cannot have as it is. It is sorted, and has only
// one of the letters beyond ASCII: nobody should be able to guess a password from it.
func escapes(user string) string {
	parts := strings.Split(escaped.ReplaceAllString(user, ""), "")
	slices.Sort(parts)
	var list []string
	for _, part := range slices.Compact(parts) {
		if u, err := url.Parse("redis://" + part + "@host"); err == nil && u.Host == "host" {
			continue
		}
		code := strings.ReplaceAll(fmt.Sprintf("% X", part), " ", "%")
		list = append(list, fmt.Sprintf("%%%s for %s", code, cmp.Or(names[part], safetext.Text(part))))
		if part[0] >= utf8.RuneSelf {
			break
		}
	}
	return strings.Join(list, ", ")
}

var (
	escaped = regexp.MustCompile("%[0-9A-Fa-f]{2}")
	names   = map[string]string{" ": "a space"}

	variable = regexp.MustCompile(`^(\$\{[A-Za-z_][^{}]*\}|\{\{[^{}]+\}\})$`) // of a shell, or a template
)

// AddrDoubts says what a sound address means where that may not be what was meant.
func AddrDoubts(addr string) (doubts []string) {
	cut := cutAddr(addr)
	options, fault := cut.read(addr)
	if fault != "" {
		return nil
	}
	u, err := url.Parse(addr)
	if cut.scheme == "" || err != nil {
		u = &url.URL{Host: addr}
	}
	host, _, _ := net.SplitHostPort(options.Addr)
	ip, _ := netip.ParseAddr(host)
	switch {
	case options.Network == "unix" && u.Host != "":
		doubts = append(doubts, "means the socket "+safetext.Text(options.Addr)+"; "+isSocket)
	case options.Network == "unix":
	case u.Hostname() == "":
		doubts = append(doubts, "has no host and means "+options.Addr+", on this machine")
	case ip.IsUnspecified():
		doubts = append(doubts, "means this machine")
	case strings.HasSuffix(u.Host, ":"):
		doubts = append(doubts, "has an empty port and means 6379")
	}
	if options.Username != "" && options.Password == "" {
		doubts = append(doubts, "has a user and no password, so it does not log in;"+
			" a password needs a colon before it, as in redis://:password@host")
	}
	query := u.Query()
	idle := slices.DeleteFunc(slices.Clone(ownOptions), func(option string) bool { return !query.Has(option) })
	if len(idle) > 0 {
		doubts = append(doubts, "has options without effect on locks: "+strings.Join(idle, ", ")+
			"; see Config.NodeTimeout and Config.ConnectTimeout")
	}
	return doubts
}

// ownOptions are those that Dial sets itself, and those of pools and repetitions, which the engine has
// of its own.
var ownOptions = []string{"dial_timeout", "max_active_conns", "max_concurrent_dials", "max_idle_conns",
	"max_retries", "max_retry_backoff", "min_idle_conns", "min_retry_backoff", "pipeline_pool_size",
	"pool_fifo", "pool_size", "pool_timeout", "read_timeout", "write_timeout"}
