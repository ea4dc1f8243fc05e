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

// Addresses come from environment variables and files, where most mistakes happen: a variable is
// empty, holds something else, or was not expanded. An address is rejected if it cannot reach a
// server, or would reach a different server than it appears to name. Any other address is used
// as it is, and AddrWarnings explains it if it may be surprising.

// parse returns the go-redis options for the address, or a description of the problem.
func (p *addrParts) parse(addr string) (options *redis.Options, problem string) {
	switch {
	case p.isConnectionString(addr):
		return nil, "a connection string is not supported; write redis://:password@host:6379"
	case p.userWithoutScheme && strings.Contains(p.userinfo, "://"):
		before, _, _ := strings.Cut(p.userinfo, "://")
		return nil, cmp.Or(characterProblem(before), problemTextBefore)
	case p.userWithoutScheme:
		return nil, "credentials must follow redis://, as in redis://user:password@host:6379"
	case credentialsInPath.MatchString(addr):
		return nil, "write a socket's password as in unix://:password@/path, with %2F for a / in it"
	case strings.ContainsFunc(p.rest, unicode.IsSpace):
		return nil, "it contains white space; if it is a list, pass each address separately"
	case p.scheme == "":
		if strings.HasPrefix(addr, ":") {
			addr = "localhost" + addr // as in a URL without a host
		}
		return &redis.Options{Network: "tcp", Addr: addr}, dialProblem(addr)
	}
	options, err := redis.ParseURL(addr)
	if err != nil && secondScheme.MatchString(addr) {
		return nil, "it has a scheme twice; keep one: rediss:// for TLS, and otherwise redis://"
	}
	if err != nil || p.hasIgnoredText(addr) {
		return nil, p.urlProblem()
	}
	if hidesPassword(addr) {
		return nil, "its path or the value of an option contains a password; write that before the" +
			" host, as in redis://:password@host:6379"
	}
	if options.Network == "tcp" {
		problem = dialProblem(options.Addr)
	}
	return options, problem
}

// isConnectionString reports whether the address has a setting for a password. The password of a
// URL may contain the same text.
func (p *addrParts) isConnectionString(addr string) bool {
	if !p.userWithoutScheme && plainCredentials.MatchString(p.userinfo) {
		addr = p.rest
	}
	return strings.Contains(addr, "=") && passwordSetting.MatchString(addr)
}

// hasIgnoredText reports whether go-redis would silently drop a part of a URL: the text after a #,
// or an @ and the real host, if a ? in the password makes them a malformed option.
func (p *addrParts) hasIgnoredText(addr string) bool {
	_, query, _ := strings.Cut(addr, "?")
	_, err := url.ParseQuery(query)
	return strings.Contains(addr, "#") || err != nil && strings.Contains(p.userinfo, "?")
}

const (
	problemKubernetes  = "it contains tcp://, like the variables that Kubernetes sets; use host:port"
	problemList        = "it is a list; pass each address separately"
	problemTextBefore  = "it has text before the URL; remove that"
	problemSocket      = "write a Unix socket as unix:///path"
	problemIPv6        = "an IPv6 address needs brackets, as in [::1]:6379"
	problemVariable    = "it contains an unexpanded variable"
	problemUnknownPort = "the port is neither a number from 1 to 65535 nor a known service;" +
		" write host:port, as in host:6379"
	problemWideList = "it is a list with a full-width comma or semicolon; use ASCII commas, and" +
		" pass each address separately"
	problemBrackets = "it has a bracket of a list; remove the brackets and any quotes, and pass" +
		" each address separately"
)

// separators are the characters that lists of addresses use, apart from white space.
const separators = ",;|"

// wideSeparators are what Chinese and Japanese keyboards type for those.
const wideSeparators = "，、､；｜"

// wideList matches one of them before a URL, or after the credentials.
var wideList = regexp.MustCompile(`[` + wideSeparators + `]([^@]*$|\s*\w+://)`)

// urlInList matches a URL after another address. Its @ makes all before it look like credentials.
var urlInList = regexp.MustCompile(`(?i)[\w\]/][\s,;|]+(rediss?|valkeys?|unix)://`)

// passwordSetting matches the password of a connection string, as in host:6379,password=secret.
// After a URL, it could pass for a part of the path, of an option or of the credentials.
var passwordSetting = regexp.MustCompile(`(?i)(^|[\s,;|]|^[^?]*&)(pass(word|wd)?|pwd|auth)\s*=`)

// plainCredentials matches a user and a password that cannot be read as a host and a port.
var plainCredentials = regexp.MustCompile(`^(:|[\w.%-]+:\d*[^\d\s,;|&/?@])[^@]*$`)

// credentialsInPath matches a URL whose password would become a part of the socket's path, because
// a slash precedes the credentials or is inside the password.
var credentialsInPath = regexp.MustCompile(`(?i)^unix://(/+[^/?]*:|[^/?@]*:[^/@]*/).*@`)

// secondScheme matches a URL in the place of the host, where a template has expected only a host.
var secondScheme = regexp.MustCompile(`(?i)^\w+://([^/]*@)?(rediss?|valkeys?|unix|https?)://`)

// sentinelSetting matches the schemes and options with which other libraries select Sentinel.
var sentinelSetting = regexp.MustCompile(
	`(?i)sentinels?[\w+-]*://|(^|[?&,;])(master_?name|service_?name|sentinel\w*)=`)

// optionName matches what an error may show as the name of an option.
var optionName = regexp.MustCompile(`^[A-Za-z_]{1,40}$`)

// bracketedHost matches the start of an IPv6 address, or of another host in brackets with a port.
var bracketedHost = regexp.MustCompile(`^\[([[:xdigit:]]*:[[:xdigit:]]*:|[^\[\]]*\]:)`)

// hasListBracket reports whether an invalid address begins or ends a list such as [a:1,b:1].
func hasListBracket(addr string) bool {
	return strings.HasPrefix(addr, "[") && !bracketedHost.MatchString(addr) ||
		strings.HasSuffix(addr, "]") && strings.Count(addr, "]") > strings.Count(addr, "[")
}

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
		return unicode.IsLetter(r) || unicode.IsDigit(r) || unicode.IsMark(r) ||
			strings.ContainsRune("-_.", r)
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
		return r < utf8.RuneSelf && (unicode.IsLetter(r) || unicode.IsDigit(r)) ||
			strings.ContainsRune("-_.+", r)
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

// urlProblem explains why go-redis rejects a URL. Errors from go-redis quote their input, so the
// URL is parsed again without credentials. If that succeeds, the credentials are the problem.
func (p *addrParts) urlProblem() string {
	scheme := strings.ToLower(p.scheme)
	switch {
	case scheme == "tcp://", strings.Contains(p.rest, "tcp://"):
		return problemKubernetes
	case scheme != "redis://" && scheme != "rediss://" && scheme != "unix://":
		return "it is not host:port, redis://, rediss:// (TLS), valkey://, valkeys:// or unix://"
	}
	_, err := redis.ParseURL(p.scheme + p.rest)
	if err == nil && strings.Contains(p.rest, "#") {
		return "it contains a #; the text after it would be ignored"
	}
	if err == nil {
		return p.credentialsProblem()
	}
	if problem := characterProblem(p.hostPort); problem != "" {
		return problem
	}
	return p.syntaxProblem()
}

// syntaxProblem names the part of a URL that go-redis rejects, without quoting its value.
func (p *addrParts) syntaxProblem() string {
	base, query, _ := strings.Cut(p.scheme+p.rest, "?")
	_, port, _ := strings.Cut(p.hostPort[strings.LastIndexByte(p.hostPort, ']')+1:], ":")
	switch {
	case isURL(base):
		return optionProblem(base, query)
	case strings.EqualFold(p.scheme, "unix://"):
		return problemSocket
	case isURL(p.scheme + p.hostPort):
		return "invalid database number; write redis://host:6379/1 for database 1"
	case strings.Trim(port, "0123456789") != "":
		return "the port is not a number"
	}
	return cmp.Or(hostPortProblem(p.hostPort), "the host is invalid")
}

// optionProblem names the first option that go-redis rejects. Later ones may be the rest of a
// password that contains an &.
func optionProblem(base, query string) string {
	const problem = "an option after the ? is invalid; see redis.ParseURL"
	for option := range strings.SplitSeq(query, "&") {
		name, value, _ := strings.Cut(option, "=")
		switch {
		case isURL(base+"?"+url.QueryEscape(name)+"=") && isURL(base+"?"+option):
		case !optionName.MatchString(name),
			strings.Trim(value, "=") == "" && optionRemedy(name) == "":
			return problem
		case isURL(base + "?" + name + "="):
			return "invalid value of the option " + name
		default:
			return "unexpected option: " + name + optionRemedy(name)
		}
	}
	return problem
}

// optionRemedy says what replaces an option of other libraries. It returns "" for an unknown one.
func optionRemedy(name string) string {
	switch name = strings.ToLower(name); {
	case name == "ssl", name == "tls":
		return "; remove it, and begin the address with rediss:// for TLS"
	case name == "skip_verify":
		return "; it needs TLS, so begin the address with rediss://, or remove the option"
	case slices.Contains([]string{"password", "passwd", "pass", "pwd", "auth"}, name):
		return "; write the password before the host, as in redis://:password@host:6379"
	case name == "username", name == "user":
		return "; write the user before the host, as in redis://user:password@host:6379"
	case name == "ssl_cert_reqs", name == "ssl_check_hostname":
		return "; remove it: rediss:// checks the certificate, unless you add skip_verify=true"
	case strings.HasPrefix(name, "ssl_"), strings.HasPrefix(name, "tls_"):
		return "; for your own certificates, pass a go-redis client with TLSConfig in Config.Redis"
	case name == "addr":
		return "; name only one member of a Redis Cluster, and pass independent nodes separately;" +
			" for Sentinel, add the option master_name"
	}
	return ""
}

func isURL(addr string) bool {
	_, err := redis.ParseURL(addr)
	return err == nil
}

// credentialsProblem describes what is wrong with a user and password. Real passwords may contain
// braces, so a value counts as an unexpanded variable only if all of it looks like one.
func (p *addrParts) credentialsProblem() string {
	user, password, _ := strings.Cut(p.userinfo, ":")
	if unexpandedVariable.MatchString(user) || unexpandedVariable.MatchString(password) {
		return problemVariable
	}
	return "a user or password needs " + neededEscapes(p.userinfo)
}

// neededEscapes lists the percent-encodings that the credentials need. The list is sorted and has
// at most one non-ASCII character, so that it does not help to guess the password.
func neededEscapes(user string) string {
	parts := strings.Split(percentEscape.ReplaceAllString(user, ""), "")
	slices.Sort(parts)
	var list []string
	for _, part := range slices.Compact(parts) {
		if u, err := url.Parse("redis://" + part + "@host"); err == nil && u.Host == "host" {
			continue
		}
		code := strings.ReplaceAll(fmt.Sprintf("% X", part), " ", "%")
		list = append(list, fmt.Sprintf("%%%s for %s", code,
			cmp.Or(characterNames[part], safetext.Text(part))))
		if part[0] >= utf8.RuneSelf {
			break
		}
	}
	return strings.Join(list, ", ")
}

var (
	percentEscape  = regexp.MustCompile("%[0-9A-Fa-f]{2}")
	characterNames = map[string]string{" ": "a space"}

	// unexpandedVariable matches a variable in shell or template syntax.
	unexpandedVariable = regexp.MustCompile(`^(\$\{[A-Za-z_][^{}]*\}|\{\{[^{}]+\}\})$`)
)

// AddrWarnings explains a valid address whose meaning may not be the intended one.
func AddrWarnings(addr string) (warnings []string) {
	addr = normalize(addr)
	server := addr
	if NamesGroup(addr) {
		server, _, _ = strings.Cut(addr, "?") // its first sentinel
	}
	parts := splitAddr(server)
	options, problem := parts.parse(server)
	if problem != "" || !isValid(addr) {
		return nil
	}
	u, err := url.Parse(addr)
	if parts.scheme == "" || err != nil {
		u = &url.URL{Host: addr}
	}
	host, _, _ := net.SplitHostPort(options.Addr)
	ip, _ := netip.ParseAddr(host)
	switch {
	case options.Network == "unix" && u.Host != "":
		warnings = append(warnings, "means the socket "+safetext.Text(options.Addr)+"; "+problemSocket)
	case options.Network == "unix": // a socket has no host or port to warn about
	case u.Hostname() == "":
		warnings = append(warnings, "has no host and means "+options.Addr+", on this machine")
	case ip.IsUnspecified():
		warnings = append(warnings, "means this machine")
	case NamesGroup(addr) && lacksPort(addr):
		warnings = append(warnings, "has no port and means 6379; "+adviceSentinelPort)
	case strings.HasSuffix(u.Host, ":"):
		warnings = append(warnings, "has an empty port and means 6379")
	}
	// Such an address has always worked, without those options. To apply them may move the client
	// to another database, so the user must decide.
	if strings.Contains(strings.ToLower(u.RawQuery), "&amp;") {
		warnings = append(warnings, "has &amp; in place of &, so the option after it is ignored")
	}
	if options.Username != "" && options.Password == "" && !options.AuthEmptyPassword {
		warnings = append(warnings, "has a user and no password, so it does not log in;"+
			" a password needs a colon before it, as in redis://:password@host")
	}
	query := u.Query()
	ignored := slices.DeleteFunc(slices.Clone(ignoredOptions), func(option string) bool {
		return !query.Has(option)
	})
	if len(ignored) > 0 {
		warnings = append(warnings, "has options without effect on locks: "+strings.Join(ignored, ", ")+
			"; see Config.NodeTimeout and Config.ConnectTimeout")
	}
	return warnings
}

// ignoredOptions are URL options that have no effect on locks. Dial overrides some of them. The
// others configure pools and retries, which the engine implements itself.
var ignoredOptions = []string{"dial_timeout", "max_active_conns", "max_concurrent_dials",
	"max_idle_conns",
	"max_retries", "max_retry_backoff", "min_idle_conns", "min_retry_backoff", "pipeline_pool_size",
	"pool_fifo", "pool_size", "pool_timeout", "read_timeout", "write_timeout"}
