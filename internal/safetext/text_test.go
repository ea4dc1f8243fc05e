package safetext_test

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

func TestTextEscapesUnprintableCharacters(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"":                "",
		`größer "1" \ 日本`: `größer "1" \ 日本`,
		"a\x1b[31mb":      `a\x1b[31mb`,
		"a\x00b":          `a\x00b`,
		"a\u009b31mb":     `a\u009b31mb`,
		"a\u202eb":        `a\u202eb`,
		"\xffä\xc3":       `\xffä\xc3`,
		"line\nline\r\n":  `line\nline\r\n`,
		"\ufffd is a literal replacement character": "\ufffd is a literal replacement character",
		"a soft\u00adhyphen":                        `a soft\u00adhyphen`,
		"\U000e0041 is a tag":                       `\U000e0041 is a tag`,
		"a quote\" and a\x7fdel":                    `a quote" and a\x7fdel`,
	} {
		if got := safetext.Text(text); got != want || !safetext.IsPlain(got) {
			t.Errorf("Text(%q) = %q, want %q", text, got, want)
		}
		if err := safetext.Error(errors.New(text)); err.Error() != want {
			t.Errorf("Error(%q) = %q, want %q", text, err, want)
		}
	}
}

func TestErrorWrapsTheOriginal(t *testing.T) {
	t.Parallel()
	if err := safetext.Error(fmt.Errorf("\x1b: %w", io.EOF)); !errors.Is(err, io.EOF) {
		t.Errorf("%v does not wrap %v", err, io.EOF)
	}
	if err := safetext.Error(nil); err != nil {
		t.Errorf("got %v, want nil", err)
	}
}

func TestQuotedTruncatesLongText(t *testing.T) {
	t.Parallel()
	if got, want := safetext.Quoted("a\x1b"), `"a\x1b"`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	got := safetext.Quoted(strings.Repeat("ä", 1<<19))
	if len(got) > 500 || !strings.HasSuffix(got, `"... (1048576 bytes)`) || !safetext.IsPlain(got) {
		t.Errorf("got %d bytes: %s", len(got), got)
	}
}

func TestShortenCutsTheMiddle(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"seventeen letters":     "seventeen letters",
		"bad \xff":              "bad ?",
		"query a, b, c: denied": "query [...] enied",
		strings.Repeat("é", 9):  "éé [...] éé",
	} {
		if got := safetext.Shorten(text, 17); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
