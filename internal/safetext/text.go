// Package safetext makes the text of others fit to be shown. What users, nodes and libraries write gets
// into errors, logs and terminals, and there it must stay text: it must neither move a cursor nor
// turn the words around it, and a megabyte of it must not fill a log.
package safetext

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// most is how many bytes of a text are quoted: enough to see which one it is.
const most = 200

// IsPlain reports whether a text can be shown as it is.
func IsPlain(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, isStrange)
}

func isStrange(r rune) bool { return !unicode.IsPrint(r) }

// Text returns the text with everything that cannot be printed, line ends included, written as in a
// Go string: an escape character is \x1b.
func Text(text string) string {
	if IsPlain(text) {
		return text
	}
	var b strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		if part := text[:size]; r == utf8.RuneError && size == 1 || isStrange(r) {
			quoted := strconv.Quote(part)
			b.WriteString(quoted[1 : len(quoted)-1])
		} else {
			b.WriteString(part)
		}
		text = text[size:]
	}
	return b.String()
}

// Quoted returns the text in quotes, as %q does. Of a long one it has only the beginning.
func Quoted(text string) string {
	if len(text) <= most {
		return strconv.Quote(text)
	}
	return fmt.Sprintf("%q... (%d bytes)", text[:most], len(text))
}

// Error returns an error with the same kinds whose text can be shown.
func Error(err error) error {
	if err == nil || IsPlain(err.Error()) {
		return err
	}
	return &plainError{err}
}

// mostError is how many bytes of an error ShortError shows.
const mostError = 2 << 10

// ShortError is Error for the errors of users' code, which can have any length. Of a long text it
// keeps the beginning, and says how long the text was.
func ShortError(err error) error {
	if err == nil || len(err.Error()) <= mostError {
		return Error(err)
	}
	return &shortError{err}
}

type shortError struct{ error }

func (e *shortError) Error() string {
	text := e.error.Error()
	start := strings.ToValidUTF8(text[:min(len(text), mostError)], "")
	return fmt.Sprintf("%s... (%d bytes)", Text(start), len(text))
}

func (e *shortError) Unwrap() error { return e.error }

type plainError struct{ error }

func (e *plainError) Error() string { return Text(e.error.Error()) }
func (e *plainError) Unwrap() error { return e.error }
