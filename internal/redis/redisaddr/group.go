package redisaddr

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// An address with the option master_name names a Sentinel group, in the form of
// redis.ParseFailoverURL. Its host and each option addr are sentinels. The credentials before the
// host are the sentinels', and the options username and password are the servers'.

// groupForm shows that form in an error.
const groupForm = "for Sentinel, write redis://:sentinel-password@s1:26379/0?master_name=mymaster" +
	"&addr=s2:26379&password=server-password"

// groupURL matches the start of a group's address, which need not be valid.
var groupURL = regexp.MustCompile(`^(?i:rediss?)://.*\?(.*&)?master_name(=|&|$)`)

// hostInQuery matches a query that began inside the sentinels' credentials.
var hostInQuery = regexp.MustCompile(`@[^?]*\?`)

// NamesGroup reports whether an address, valid or not, is meant to name a Sentinel group.
func NamesGroup(addr string) bool {
	return len(addr) <= maxAddr && strings.Contains(addr, "master_name") &&
		groupURL.MatchString(normalize(addr))
}

// HasCredentials reports whether a valid address has a user or a password.
func HasCredentials(addr string) bool {
	_, query, _ := strings.Cut(addr, "?")
	return strings.Contains(addr, "@") || slices.ContainsFunc(strings.Split(query, "&"), isLogin)
}

// isLogin reports whether an option, given as name=value, is a part of the servers' login.
func isLogin(option string) bool {
	values, _ := url.ParseQuery(option) // groupOptionProblem reports a malformed option
	return values.Has("username") || values.Has("password")
}

// ParseGroup is Parse for an address that names a group.
func ParseGroup(addr string) (*redis.FailoverOptions, string, error) {
	addr = normalize(addr)
	options, problem := groupOptions(addr)
	if problem != "" {
		return nil, "", badAddress(addr, cmp.Or(textAround(addr), problem))
	}
	base, query, _ := strings.Cut(addr, "?")
	shown := slices.DeleteFunc(strings.Split(query, "&"), isLogin)
	return options, Name(base) + "?" + safetext.Text(strings.Join(shown, "&")), nil
}

// groupOptions returns the go-redis options for a group, or a description of the problem.
func groupOptions(addr string) (options *redis.FailoverOptions, problem string) {
	base, query, _ := strings.Cut(addr, "?")
	if urlInList.MatchString(addr) {
		return nil, problemList
	}
	if problem := cmp.Or(queryProblem(query), firstSentinelProblem(base)); problem != "" {
		return nil, problem
	}
	afterPassword := false
	for option := range strings.SplitSeq(query, "&") {
		switch problem := groupOptionProblem(base, option); {
		case problem != "" && afterPassword && !isKnownOption(option): // may be the password's rest
			return nil, "an option after the password is unknown; remove it, or, if it is a part of" +
				" the password, write its & as %26; " + groupForm
		case problem != "":
			return nil, problem
		}
		afterPassword = afterPassword || strings.HasPrefix(option, "password=")
	}
	options, err := redis.ParseFailoverURL(addr)
	if err != nil || options.MasterName == "" {
		return nil, groupForm
	}
	return options, ""
}

// isKnownOption reports whether go-redis or another library has an option, given as name=value.
func isKnownOption(option string) bool {
	name, _, hasValue := strings.Cut(option, "=")
	return isGroupOption(option) || (hasValue && groupOptionRemedy(name) != "")
}

// groupOptionRemedy is optionRemedy for a group, which has two logins.
func groupOptionRemedy(name string) string {
	if !optionName.MatchString(name) {
		return ""
	}
	switch strings.ToLower(strings.ReplaceAll(name, "_", "")) {
	case "sentinelpassword", "sentinelpass", "sentinelauth", "sentinelusername", "sentineluser":
		return "; write the sentinels' user and password before the host; " + groupForm
	case "password", "passwd", "pass", "pwd", "auth", "username", "user":
		return "; the servers' login is in the options username and password; " + groupForm
	case "sentinel", "sentinels", "sentineladdrs", "addr", "addrs":
		return "; repeat the option addr for each further sentinel; " + groupForm
	case "mastername", "master", "servicename", "sentinelmasterid":
		return "; the option master_name names the group; " + groupForm
	case "database":
		return "; the database number follows the host; " + groupForm
	}
	return optionRemedy(name)
}

// isGroupOption reports whether go-redis knows the name of an option, given as name=value.
func isGroupOption(option string) bool {
	name, _, _ := strings.Cut(option, "=")
	return isOptionOf("redis://host", name)
}

// isOptionOf reports whether go-redis accepts an option of this name after base. Some need TLS.
func isOptionOf(base, name string) bool {
	_, err := redis.ParseFailoverURL(base + "?" + name + "=")
	return optionName.MatchString(name) && (err == nil || name == "addr")
}

// queryProblem reports a character that would end a password early, or returns "".
func queryProblem(query string) string {
	switch {
	case hostInQuery.MatchString(query):
		return "write a ? in a user or password as %3F"
	case strings.Contains(query, "#"):
		return "it contains a #; in a password, write it as %23"
	case strings.ContainsFunc(query, unicode.IsSpace):
		return "it contains white space; in a password, write a space as %20"
	}
	return ""
}

// firstSentinelProblem checks the part of a group's address before the options.
func firstSentinelProblem(base string) string {
	parts := splitAddr(base)
	_, problem := parts.parse(base)
	if problem == problemList {
		return "it has several hosts; " + groupForm
	}
	return problem
}

// groupOptionProblem checks one option, given as name=value. It quotes no value.
func groupOptionProblem(base, option string) string {
	name, value, _ := strings.Cut(option, "=")
	_, malformed := url.ParseQuery(option) // go-redis would drop such an option silently
	options, err := redis.ParseFailoverURL(base + "?" + option)
	switch {
	case option == "":
		return ""
	case malformed != nil:
		return "an option contains a ; or a stray %; write them as %3B and %25"
	case !isOptionOf(base, name) && groupOptionRemedy(name) != "":
		return "unexpected option: " + name + groupOptionRemedy(name)
	case isLogin(option) && !hidesOption(name, value):
		return ""
	case !optionName.MatchString(name), strings.Contains(value, "="): // a password may follow
		return "the options are not separated by &; " + groupForm
	case isOptionOf(base, name) && hidesOption(name, value):
		return inOption(name, problemOptionInValue)
	case name == "addr" && err != nil:
		return "the option addr takes one host:port, as in addr=s2:26379; repeat it for each" +
			" further sentinel"
	case name == "addr":
		return inOption(name, dialProblem(options.SentinelAddrs[1]))
	case err != nil && value == "": // the name may be a password
		return "an option has no value; " + groupForm
	case err != nil:
		return "the option " + name + " is unknown or has an invalid value; " + groupForm
	case name == "master_name" && value == "":
		return "the option master_name is empty"
	case name == "master_name":
		return inOption(name, characterProblem(options.MasterName))
	case options.ReplicaOnly, options.RouteByLatency, options.RouteRandomly:
		return "remove the option " + name + ", because locks need the primary"
	}
	return ""
}

// inOption names the option that has a problem, unless the problem is "".
func inOption(name, problem string) string {
	if problem == "" {
		return ""
	}
	return "the option " + name + ": " + problem
}

// sameGroup reports whether two addresses have the same master name, and a sentinel in common.
// Sentinels can watch several groups, and the groups of other sentinels can have the same name.
func sameGroup(a, b string) bool {
	groupA, _, errA := ParseGroup(a)
	groupB, _, errB := ParseGroup(b)
	if errA != nil || errB != nil {
		return a == b
	}
	inB := func(sentinel string) bool {
		return slices.ContainsFunc(groupB.SentinelAddrs, func(other string) bool {
			return Canonical(sentinel) == Canonical(other)
		})
	}
	return groupA.MasterName == groupB.MasterName && slices.ContainsFunc(groupA.SentinelAddrs, inB)
}

// LacksPort reports whether the valid address of a group has no port for its first sentinel.
func LacksPort(addr string) bool {
	u, err := url.Parse(normalize(addr))
	return err == nil && u.Port() == ""
}
