package redisaddr

import (
	"net/url"
	"regexp"
	"strings"
)

// A template or a tool may escape the & between the options of an address. go-redis then drops the
// next option, or takes it for a part of the previous value, which a node's name would show.

const (
	problemEncoded = "a separator such as ?, & or = is percent-encoded; encode only the characters" +
		" inside a user, a password or an option's value"
	problemOptionInValue = "its value contains a further option; separate the options by a plain &," +
		" which must not be escaped as %26"
)

var (
	// escapedAmpersand matches an & before an option, as HTML, JSON or a shell would escape it.
	escapedAmpersand = regexp.MustCompile(`(?i)(&amp;|&#0*38;|&#x0*26;|\\u0026|\\&)(?:amp;)*\w+=`)
	// passwordOption matches an option for a password, in the decoded value of another option.
	passwordOption = regexp.MustCompile(`(?i)password\s*=|[?&](amp;)?(passwd|pass|pwd|auth)=`)
	// passwordInPath matches such an option in the decoded path of a socket.
	passwordInPath = regexp.MustCompile(`(?i)[?&](amp;)?(\w*password|passwd|pass|pwd|auth)=`)
	// innerOption matches any option in a decoded value.
	innerOption = regexp.MustCompile(`[?&](?:amp;)?(\w+=)`)
)

// ampersandProblem reports an escaped & between the options of an address, or returns "".
func ampersandProblem(addr string) string {
	_, query, _ := strings.Cut(addr, "?")
	match := escapedAmpersand.FindStringSubmatch(query)
	if match == nil {
		return ""
	}
	return "it has " + match[1] + " between its options; write a plain &"
}

// isEncodedAddr reports whether an invalid address would be valid without its percent-encoding.
func isEncodedAddr(addr string) bool {
	plain := decoded(addr)
	return plain != addr && isValid(plain)
}

// hidesPassword reports whether a valid URL has a password in its path or in an option's value.
func hidesPassword(addr string) bool {
	u, err := url.Parse(addr)
	if err != nil {
		return false
	}
	for _, values := range u.Query() {
		if passwordOption.MatchString(decoded(strings.Join(values, " "))) {
			return true
		}
	}
	return passwordInPath.MatchString(decoded(u.Path))
}

// hidesOption reports whether the value of a group's option has swallowed another option. A
// password can be any text. So can a master name, such as R&D, unless an option follows its &.
func hidesOption(name, value string) bool {
	value = decoded(value)
	if name == "master_name" || name == "addr" {
		for _, match := range innerOption.FindAllStringSubmatch(value, -1) {
			if isGroupOption(match[1]) {
				return true
			}
		}
	}
	return decoded(name) != "password" && passwordOption.MatchString(value)
}

// decoded undoes the percent-encoding of a text, even if two or three tools have each applied it.
func decoded(text string) string {
	for range 3 {
		text = percentEscape.ReplaceAllStringFunc(text, func(escape string) string {
			character, _ := url.PathUnescape(escape) // the pattern matches only valid ones
			return character
		})
	}
	return text
}
