package main

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"
	"unicode/utf16"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/redlock"
)

// A printer writes for people, or JSON, one object a line. It keeps the first error.
type printer struct {
	w    io.Writer
	json bool
	tabs *tabwriter.Writer
	err  error
}

func (p *printer) note(err error) {
	if p.err == nil {
		p.err = err
	}
}

// text is for people only.
func (p *printer) text(format string, args ...any) {
	if !p.json {
		_, err := fmt.Fprintf(p.w, format, args...)
		p.note(err)
	}
}

// object is for programs only. People see it, too, so what cannot be printed is written as an escape;
// programs read the same text.
func (p *printer) object(v any) {
	if !p.json {
		return
	}
	text, err := json.Marshal(v)
	p.note(err)
	var b strings.Builder
	for _, r := range string(text) {
		switch high, low := utf16.EncodeRune(r); {
		case unicode.IsPrint(r):
			b.WriteRune(r)
		case high != unicode.ReplacementChar:
			fmt.Fprintf(&b, `\u%04x\u%04x`, high, low)
		default:
			fmt.Fprintf(&b, `\u%04x`, r)
		}
	}
	_, err = fmt.Fprintln(p.w, b.String())
	p.note(err)
}

// table begins a table with these headings. It ends with flush.
func (p *printer) table(headings ...string) {
	p.tabs = tabwriter.NewWriter(p.w, 0, 0, 2, ' ', 0)
	p.cells(headings...)
}

// cells are a line of the table.
func (p *printer) cells(cells ...string) {
	if p.json {
		return
	}
	for i := range cells {
		cells[i] = printable(cells[i])
	}
	_, err := fmt.Fprintln(p.tabs, strings.TrimRight(strings.Join(cells, "\t"), "\t"))
	p.note(err)
}

// row is a line of the table, or an object.
func (p *printer) row(object any, cells ...string) {
	p.object(object)
	p.cells(cells...)
}

func (p *printer) flush() {
	if !p.json {
		p.note(p.tabs.Flush())
	}
}

// maxText is how many bytes of a text are printed: enough for the longest name of a run lock.
const maxText = redlock.MaxNameLen + len(bridge.RunLock)

// maxErrorLine is how many bytes of one line of an error are printed.
const maxErrorLine = 8 << 10

// printable returns text that can do no harm to a terminal or a table. Text from nodes and other
// clients needs this.
func printable(text string) string {
	if text = truncate(text, maxText); safetext.IsPlain(text) {
		return text
	}
	return strconv.Quote(text)
}

// truncate replaces what follows the first limit bytes of a text by the length of the whole.
func truncate(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return fmt.Sprintf("%s... (%d bytes)", strings.ToValidUTF8(text[:limit], ""), len(text))
}

// ms is a duration that is written to JSON in milliseconds.
type ms time.Duration

// MarshalJSON writes it with three decimals at the most, and -1 for a key without an end.
func (d ms) MarshalJSON() ([]byte, error) {
	if d == math.MaxInt64 {
		return []byte("-1"), nil
	}
	value := float64(time.Duration(d).Round(time.Microsecond)) / float64(time.Millisecond)
	return strconv.AppendFloat(nil, value, 'f', -1, 64), nil
}

func (d ms) span() time.Duration { return time.Duration(d) }

// endless reports whether a key never expires. For one node the time left is negative then, and for
// a majority it is the longest duration.
func endless(left time.Duration) bool { return left < 0 || left == math.MaxInt64 }

// lasting returns the time that is left, for use in a sentence.
func lasting(left time.Duration) string {
	if endless(left) {
		return "with no expiry"
	}
	return "another " + remaining("somebody", left)
}

// remaining returns how long a key still lives, as text.
func remaining(holder string, left time.Duration) string {
	switch {
	case holder == "":
		return "-"
	case endless(left):
		return "no expiry"
	case left >= time.Second:
		return left.Round(100 * time.Millisecond).String()
	}
	return left.Round(time.Millisecond).String()
}

func number(n uint64) string {
	if n == 0 {
		return "-"
	}
	return strconv.FormatUint(n, 10)
}

func orDash(text string) string {
	if text == "" {
		return "-"
	}
	return text
}

func yesNo(yes bool) string {
	if yes {
		return "yes"
	}
	return "no"
}
