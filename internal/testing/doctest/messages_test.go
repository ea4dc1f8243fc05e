package doctest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// The tables below messagesHeading on onCallPage quote messages in their first column.
const (
	onCallPage      = "docs/on-call.md"
	messagesHeading = "## Log messages and errors\n"
)

// wildcard stands for a variable or omitted part of a message, on the page and in the source.
const wildcard = "…"

// libraryFile matches the source files of the library, and toolFile the exceptions among them.
var (
	libraryFile = regexp.MustCompile(`^(redlock|schedule|quorum|internal)/`)
	toolFile    = regexp.MustCompile(`_test\.go$|^internal/testing/`)
)

func TestTheOnCallPageQuotesOnlyExistingMessages(t *testing.T) {
	t.Parallel()
	texts := libraryStrings(t)
	for _, quote := range quotedMessages(t) {
		re := regexp.MustCompile(pattern(quote))
		if !slices.ContainsFunc(texts, re.MatchString) {
			t.Errorf("%s quotes %q, which is not in the source", onCallPage, quote)
		}
	}
}

// The status page cites this section by its title, so the test of anchors does not cover it.
func TestTheOnCallPageHasTheSectionThatTheStatusPageNames(t *testing.T) {
	t.Parallel()
	const title = "The nodes' clocks were set back"
	if !slices.Contains(libraryStrings(t), title) {
		t.Errorf("the source does not name the section %q", title)
	}
	if page := readFiles(t, ".md")[onCallPage]; !strings.Contains(page, "\n## "+title+"\n") {
		t.Errorf("%s has no section %q", onCallPage, title)
	}
}

// quotedMessages returns the code spans in the first column of the page's tables.
func quotedMessages(t *testing.T) (quotes []string) {
	t.Helper()
	page, err := fs.ReadFile(repository, onCallPage)
	if err != nil {
		t.Fatal(err)
	}
	_, tables, _ := strings.Cut(string(page), messagesHeading)
	for line := range strings.Lines(tables) {
		if first, _, isRow := strings.Cut(line, " | "); isRow {
			for _, span := range codeSpan.FindAllString(first, -1) {
				quotes = append(quotes, strings.Trim(span, "`"))
			}
		}
	}
	if len(quotes) == 0 {
		t.Fatalf("%s quotes no message below %q", onCallPage, messagesHeading)
	}
	return quotes
}

// pattern converts a quote to a regular expression.
func pattern(quote string) string {
	parts := strings.Split(quote, wildcard)
	for i, part := range parts {
		parts[i] = regexp.QuoteMeta(strings.TrimSpace(part))
	}
	return strings.Join(parts, ".*")
}

// libraryStrings returns all strings in the source of the library.
func libraryStrings(t *testing.T) (texts []string) {
	t.Helper()
	for name, source := range readFiles(t, ".go") {
		if libraryFile.MatchString(name) && !toolFile.MatchString(name) {
			texts = append(texts, parseStrings(t, name, source)...)
		}
	}
	return texts
}

// parseStrings returns the strings of one file, in source order.
func parseStrings(t *testing.T, name, source string) (texts []string) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	ast.PreorderStack(file, nil, func(node ast.Node, stack []ast.Node) bool {
		expr, ok := node.(ast.Expr)
		if !ok || isConcatenation(stack[len(stack)-1]) {
			return true
		}
		if value := fold(expr); strings.Trim(value, wildcard) != "" {
			texts = append(texts, value)
		}
		return true
	})
	return texts
}

func isConcatenation(node ast.Node) bool {
	sum, ok := node.(*ast.BinaryExpr)
	return ok && sum.Op == token.ADD
}

// fold joins the string literals of a concatenation, and replaces other operands with a wildcard.
func fold(expr ast.Expr) string {
	if isConcatenation(expr) {
		sum := expr.(*ast.BinaryExpr)
		return fold(sum.X) + fold(sum.Y)
	}
	if literal, ok := expr.(*ast.BasicLit); ok && literal.Kind == token.STRING {
		value, _ := strconv.Unquote(literal.Value) // the parser has validated the literal
		return value
	}
	return wildcard
}
