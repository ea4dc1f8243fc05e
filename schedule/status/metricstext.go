package status

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/quorumlock/quorumlock/schedule/internal/series"
)

// exposition renders metrics in the text format of Prometheus.
func exposition(families []series.Family) []byte {
	const typicalLineSize = 80 // bytes
	lines := 0
	for _, f := range families {
		lines += 2 + len(f.Samples)
	}
	text := make([]byte, 0, lines*typicalLineSize)
	for _, f := range families {
		kind := "gauge"
		if f.Counter {
			kind = "counter"
		}
		text = fmt.Appendf(text, "# HELP %s %s\n# TYPE %s %s\n", f.Name, f.Help, f.Name, kind)
		for _, s := range f.Samples {
			text = append(text, f.Name...)
			text = appendLabels(text, f.Labels, s.Labels)
			text = append(text, ' ')
			text = strconv.AppendFloat(text, s.Value, 'f', -1, 64)
			text = append(text, '\n')
		}
	}
	return text
}

var labelEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

func appendLabels(text []byte, names, values []string) []byte {
	if len(names) == 0 {
		return text
	}
	separator := byte('{')
	for i, name := range names {
		text = append(text, separator)
		text = append(text, name...)
		text = append(text, `="`...)
		text = append(text, labelEscaper.Replace(values[i])...)
		text = append(text, '"')
		separator = ','
	}
	return append(text, '}')
}

// labelValue returns a text as the value of a label. Different texts give different values.
func labelValue(text string) string {
	if needsQuotes(text) {
		return strconv.Quote(text)
	}
	return text
}

// needsQuotes reports whether a label value must be written as a quoted Go string. Invalid UTF-8
// would fail the whole scrape, and control characters would reach terminals. A value that equals
// the quoted form of such a value is quoted too, or the two would share a series.
func needsQuotes(value string) bool {
	if !utf8.ValidString(value) || strings.ContainsFunc(value, altersDisplay) {
		return true
	}
	inner, err := strconv.Unquote(value)
	return err == nil && strconv.Quote(inner) == value && needsQuotes(inner)
}

// altersDisplay reports whether a character is invisible, or can change how the text around it is
// shown. Line feeds and tabs are valid in a label, and joiners are part of ordinary words and emoji.
func altersDisplay(r rune) bool {
	isLayout := r == '\n' || r == '\t'
	if isLayout || unicode.IsPrint(r) || unicode.Is(unicode.Join_Control, r) {
		return false
	}
	return unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp)
}
