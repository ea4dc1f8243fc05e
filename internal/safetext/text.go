// Package safetext makes untrusted text safe to display.
//
// Text from users, nodes and libraries ends up in errors, logs and terminals. There it must not
// move the cursor, reverse the direction of the surrounding text, or fill a log with a megabyte of
// data.
//
// The package imports no other package of this module.
package safetext

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxQuoted is how many bytes Quoted keeps: enough to recognize the text.
const maxQuoted = 200

// IsPlain reports whether text can be displayed without escaping.
func IsPlain(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, isUnprintable)
}

func isUnprintable(r rune) bool { return !unicode.IsPrint(r) }

// Text escapes all unprintable characters, including line endings, as in a Go string literal. For
// example, the escape character becomes \x1b.
func Text(text string) string {
	if IsPlain(text) {
		return text
	}
	var b strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		invalidByte := r == utf8.RuneError && size == 1
		if part := text[:size]; invalidByte || isUnprintable(r) {
			quoted := strconv.Quote(part)
			b.WriteString(quoted[1 : len(quoted)-1])
		} else {
			b.WriteString(part)
		}
		text = text[size:]
	}
	return b.String()
}

// Quoted quotes text as %q does, and truncates long text.
func Quoted(text string) string {
	if len(text) <= maxQuoted {
		return strconv.Quote(text)
	}
	return fmt.Sprintf("%q... (%d bytes)", text[:maxQuoted], len(text))
}

// cutMark replaces the middle of a shortened text.
const cutMark = " [...] "

// Prefix returns the first bytes of a text, at most limit, without splitting a character.
func Prefix(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	for limit > 0 && !utf8.RuneStart(text[limit]) {
		limit--
	}
	return text[:limit]
}

// Shorten returns valid UTF-8 of at most limit bytes, which must leave room for a mark. It cuts the
// middle of a longer text, because an error begins with the operation and ends with the cause.
func Shorten(text string, limit int) string {
	if len(text) <= limit {
		return strings.ToValidUTF8(text, "?")
	}
	half := (limit - len(cutMark)) / 2
	start, end := text[:half], text[len(text)-half:]
	return strings.ToValidUTF8(start, "") + cutMark + strings.ToValidUTF8(end, "")
}

// Error returns an error that wraps err and whose text is safe to display.
func Error(err error) error {
	if err == nil || IsPlain(err.Error()) {
		return err
	}
	return &escapedError{err}
}

type escapedError struct{ error }

func (e *escapedError) Error() string { return Text(e.error.Error()) }
func (e *escapedError) Unwrap() error { return e.error }
