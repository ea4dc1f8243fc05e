package redisaddr

import (
	"cmp"
	"net/url"
	"regexp"
	"strings"
	"unicode"

	"github.com/redis/go-redis/v9"
)

// Addresses come from environment variables and files, where most mistakes happen: a variable is
// empty, holds something else, or was not expanded. An address is rejected if it cannot reach a
// server, or would reach a different server than it appears to name. Any other address is used
// as it is, and Warnings explains it if it may be surprising.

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
	hostInOption := err != nil && strings.Contains(p.userinfo, "?")
	return strings.Contains(addr, "#") || hostInOption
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
	opensList := strings.HasPrefix(addr, "[") && !bracketedHost.MatchString(addr)
	closesList := strings.HasSuffix(addr, "]") && strings.Count(addr, "]") > strings.Count(addr, "[")
	return opensList || closesList
}
