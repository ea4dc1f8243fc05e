package safetext

import (
	"regexp"
	"strings"
)

var (
	quotedText = regexp.MustCompile(`^["'“‘]|^[^"]*"$`)
	unexpanded = regexp.MustCompile(`\$[{(]|^\$[A-Z_]|\{\{.*\}\}|<no value>`)
	comment    = regexp.MustCompile(`\s#\s`)
)

// Stray describes characters that an environment file or a template has probably left in a name by
// mistake, as in "has quotes". It returns "" if there are none. Such a name looks like the intended
// one, but is a different name on the nodes.
func Stray(name string) string {
	switch {
	case !IsPlain(name):
		return "has a character that cannot be printed, such as the CR of a Windows line ending"
	case strings.TrimSpace(name) != name:
		return "begins or ends with a space"
	case quotedText.MatchString(name):
		return "has quotes"
	case unexpanded.MatchString(name):
		return "has a variable that was not expanded"
	case comment.MatchString(name):
		return "has a comment"
	}
	return ""
}
