package report

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// Files are the paths given by the flags -out and -svg. An empty path is not written.
type Files struct{ Page, Chart string }

// These comments enclose the generated section of a page. Write keeps the text around them.
const (
	beginMarker = "<!-- Start of the generated section. \"make bench\" overwrites it. -->\n"
	endMarker   = "<!-- End of the generated section. -->\n"
)

// Check returns an error if Write would fail. It does not change existing files.
func (f Files) Check() error {
	var errs []error
	if f.Page != "" {
		errs = append(errs, flagError("-out", checkWritable(f.Page)))
	}
	if f.Chart != "" {
		errs = append(errs, flagError("-svg", checkWritable(f.Chart)))
	}
	if f.Page != "" && f.Chart != "" {
		if filepath.Clean(f.Page) == filepath.Clean(f.Chart) {
			errs = append(errs, fmt.Errorf("-out and -svg are the same file, %s", f.Page))
		}
		_, err := f.chartLink()
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func flagError(flag string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", flag, err)
}

func checkWritable(name string) error {
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err == nil {
		return errors.Join(file.Close(), os.Remove(name))
	}
	if !errors.Is(err, fs.ErrExist) {
		return err
	}
	if file, err = os.OpenFile(name, os.O_WRONLY, 0); err != nil {
		return err
	}
	return file.Close()
}

// chartLink returns the path from the page to the chart, or "" if there is no chart.
func (f Files) chartLink() (string, error) {
	if f.Chart == "" {
		return "", nil
	}
	link, err := filepath.Rel(filepath.Dir(f.Page), f.Chart)
	if err != nil {
		return "", fmt.Errorf("no relative path from -out %s to -svg %s: %w", f.Page, f.Chart, err)
	}
	return link, nil
}

// Write writes the chart and the page. If the page exists and has a generated section, only that
// section is replaced. Otherwise the whole page is.
func (f Files) Write(r *Report) error {
	if f.Chart != "" {
		if err := os.WriteFile(f.Chart, []byte(chart(chartTitle, r.Bars)), 0o644); err != nil {
			return err
		}
	}
	if f.Page == "" {
		return nil
	}
	link, err := f.chartLink()
	if err != nil {
		return err
	}
	old, err := os.ReadFile(f.Page)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.WriteFile(f.Page, []byte(replaceSection(string(old), r.Markdown(link))), 0o644)
}

// replaceSection returns page with a new generated section.
func replaceSection(page, section string) string {
	before, rest, hasBegin := strings.Cut(page, beginMarker)
	_, after, hasEnd := strings.Cut(rest, endMarker)
	if !hasBegin || !hasEnd {
		before, after = "# Benchmarks\n\n", ""
	}
	return before + beginMarker + "\n" + section + "\n" + endMarker + after
}
