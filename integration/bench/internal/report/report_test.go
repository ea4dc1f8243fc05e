package report

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestWriteReplacesOnlyTheGeneratedSection(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	files := Files{Page: filepath.Join(dir, "page.md"), Chart: filepath.Join(dir, "chart.svg")}
	write := func(command string) string {
		if err := files.Write(&Report{Command: command}); err != nil {
			t.Fatal(err)
		}
		page, err := os.ReadFile(files.Page)
		if err != nil {
			t.Fatal(err)
		}
		return string(page)
	}
	edited := "introduction\n" + write("first run") + "appendix\n"
	if err := os.WriteFile(files.Page, []byte(edited), 0o600); err != nil {
		t.Fatal(err)
	}
	got, want := write("second run"), strings.Replace(edited, "first run", "second run", 1)
	if got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
	svg, err := os.ReadFile(files.Chart)
	if err != nil {
		t.Fatal(err)
	}
	checkXML(t, string(svg))
}

func TestLookup(t *testing.T) {
	t.Parallel()
	text := "redis_version:7.0.15\r\nmodel name\t: A CPU: fast\nPRETTY_NAME=\"An OS\"\n"
	for _, tc := range [][3]string{
		{"redis_version", ":", "7.0.15"}, {"model name", ":", "A CPU: fast"},
		{"PRETTY_NAME", "=", "An OS"}, {"missing", ":", ""},
	} {
		if got := lookup(text, tc[0], tc[1]); got != tc[2] {
			t.Errorf("%s: got %q, want %q", tc[0], got, tc[2])
		}
	}
}
