package doctest

import (
	"go/scanner"
	"go/token"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// To add a Go block to the manual, put its code into examples/guides first.
func TestGoBlocksAreExcerptsOfCompiledFiles(t *testing.T) {
	t.Parallel()
	var sources []string
	for _, source := range readFiles(t, ".go") {
		sources = append(sources, tokens(source))
	}
	checked := 0
	for name, page := range readFiles(t, ".md") {
		top, _, _ := strings.Cut(name, "/")
		if top != "README.md" && top != "docs" && top != "examples" {
			continue
		}
		_, blocks := splitMarkdown(page)
		for _, block := range blocks {
			checked++
			excerpt := tokens(block)
			if !slices.ContainsFunc(sources, func(s string) bool { return strings.Contains(s, excerpt) }) {
				t.Errorf("%s: no Go file contains this block:\n%s", name, block)
			} else if strings.Contains(block, "package main\n") && !slices.Contains(sources, excerpt) {
				t.Errorf("%s: this program lacks the end of its file:\n%s", name, block)
			}
		}
	}
	if checked == 0 {
		t.Error("found no Go blocks")
	}
}

// runsWork matches the calls to which a block passes the user's work, or that take a lock for it.
var runsWork = regexp.MustCompile(`\.((Try)?(Do|Lock)(Any|All)?|NewTask|NewJob|Add)\(|\bRun: `)

// needsSQL matches a block that needs an SQL driver, which package guides lacks.
var needsSQL = regexp.MustCompile(`\b(db|sqlcheckpoint)\.`)

// Package guides takes such blocks through incidents, so a copy in another program is not enough.
func TestGoBlocksThatRunWorkAreInPackageGuides(t *testing.T) {
	t.Parallel()
	var guides strings.Builder
	for name, source := range readFiles(t, ".go") {
		if strings.HasPrefix(name, "examples/guides/") {
			guides.WriteString(tokens(source))
		}
	}
	for name, page := range readFiles(t, ".md") {
		if name != "README.md" && !strings.HasPrefix(name, "docs/") {
			continue
		}
		_, blocks := splitMarkdown(page)
		for _, block := range blocks {
			needsRow := runsWork.MatchString(block) && !needsSQL.MatchString(block)
			if needsRow && !strings.Contains(guides.String(), tokens(block)) {
				t.Errorf("%s: add this block to the excerpts of examples/guides:\n%s", name, block)
			}
		}
	}
}

func TestExcerptsMayDifferOnlyInCommentsAndIndentation(t *testing.T) {
	t.Parallel()
	source := tokens("func f() {\n\tlock.Unlock(ctx) // release\n\treturn\n}\n")
	for excerpt, want := range map[string]bool{
		"lock.Unlock(ctx)\nreturn // done\n": true,
		"lock.Unlock()\n":                    false,
		"ock.Unlock(ctx)\n":                  false,
		"release\n":                          false,
	} {
		if got := strings.Contains(source, tokens(excerpt)); got != want {
			t.Errorf("%q is an excerpt: got %v, want %v", excerpt, got, want)
		}
	}
}

// tokens returns Go source as one token per line, without comments.
func tokens(source string) string {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), []byte(source), nil, 0)
	var out strings.Builder
	for {
		_, kind, literal := s.Scan()
		out.WriteByte('\n')
		switch {
		case kind == token.EOF:
			return out.String()
		case kind.IsLiteral():
			out.WriteString(strings.Join(strings.Fields(literal), " ")) // raw strings are indented
		default:
			out.WriteString(kind.String())
		}
	}
}
