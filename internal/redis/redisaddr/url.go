package redisaddr

import (
	"cmp"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// This file explains why go-redis rejects a URL.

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
		return "; for your own certificates, set Config.TLSConfig, or the command's -cacert," +
			" -cert and -key"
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
