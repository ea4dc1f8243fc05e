package otelquorumlock

import (
	"strconv"
	"unicode/utf8"
)

// distinctName returns a name as valid UTF-8, such that no two names share a series.
func distinctName(name string) string {
	if needsQuotes(name) {
		return strconv.Quote(name)
	}
	return name
}

// needsQuotes reports whether a name is invalid UTF-8, or the quoted form of a name that needs quotes.
func needsQuotes(name string) bool {
	if !utf8.ValidString(name) {
		return true
	}
	if name == "" || name[0] != '"' {
		return false
	}
	inner, err := strconv.Unquote(name)
	return err == nil && strconv.Quote(inner) == name && needsQuotes(inner)
}
