// Package report formats the results of a benchmark, and describes the machine.
package report

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// A Table is the result of one workload.
type Table struct {
	Title   string
	Method  string // a paragraph that says what was measured and how
	Columns []Column
	Rows    [][]string
	Next    *Table // printed below this one; may be nil
}

// A Column describes one column of a Table.
type Column struct {
	Name string
	Text bool   // left-aligned; otherwise the cells are numbers and are right-aligned
	Help string // listed below the method; empty if the name is enough
}

// Add appends a row. Missing cells at the end are left empty.
func (t *Table) Add(cells ...string) {
	row := make([]string, len(t.Columns))
	copy(row, cells)
	t.Rows = append(t.Rows, row)
}

func (t *Table) header() []string {
	names := make([]string, len(t.Columns))
	for i, c := range t.Columns {
		names[i] = c.Name
	}
	return names
}

// introduction returns the method, followed by a list that explains the columns.
func (t *Table) introduction() string {
	var list string
	for _, c := range t.Columns {
		if c.Help != "" {
			list += listItem(c.Name + ": " + c.Help)
		}
	}
	if list != "" {
		list += "\n"
	}
	return wrap(t.Method, lineWidth) + "\n\n" + list
}

// String formats the table for a terminal.
func (t *Table) String() string {
	lines := append([][]string{t.header()}, t.Rows...)
	widths := make([]int, len(t.Columns))
	for _, line := range lines {
		for i, cell := range line {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n%s", t.Title, t.introduction())
	for _, line := range lines {
		cells := make([]string, len(line))
		for i, cell := range line {
			padding := strings.Repeat(" ", widths[i]-utf8.RuneCountInString(cell))
			if cells[i] = padding + cell; t.Columns[i].Text {
				cells[i] = cell + padding
			}
		}
		b.WriteString(strings.TrimRight(strings.Join(cells, "  "), " ") + "\n")
	}
	if t.Next != nil {
		b.WriteString("\n" + t.Next.String())
	}
	return b.String()
}

const lineWidth = 98

// listItem formats text as one item of a list.
func listItem(text string) string {
	return "- " + strings.ReplaceAll(wrap(text, lineWidth-2), "\n", "\n  ") + "\n"
}

// wrap breaks a paragraph into lines of at most width bytes. It never splits a word.
func wrap(text string, width int) string {
	var b strings.Builder
	used := 0
	for word := range strings.FieldsSeq(text) {
		switch {
		case used == 0:
		case used+1+len(word) > width:
			b.WriteByte('\n')
			used = 0
		default:
			b.WriteByte(' ')
			used++
		}
		b.WriteString(word)
		used += len(word)
	}
	return b.String()
}
