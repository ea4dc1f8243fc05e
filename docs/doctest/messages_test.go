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

const troubleshootingPage = "docs/troubleshooting.md"

// wildcard stands for a variable or omitted part of a message, on the page and in the source.
const wildcard = "…"

// libraryFile matches the source files of the library, and toolFile the exceptions among them.
var (
	libraryFile = regexp.MustCompile(`^(redlock|schedule|quorum|internal)/`)
	toolFile    = regexp.MustCompile(`_test\.go$|^internal/(testing|tools)/`)
)

func TestTroubleshootingListsEveryWarningAndError(t *testing.T) {
	t.Parallel()
	quotes, checked := quotedMessages(t), 0
	for _, text := range libraryStrings(t) {
		if !text.needsEntry() {
			continue
		}
		checked++
		if !slices.ContainsFunc(quotes, func(quote string) bool {
			return regexp.MustCompile("^" + pattern(quote) + "$").MatchString(text.value)
		}) {
			t.Errorf("%s: %s has no entry for %q", text.position, troubleshootingPage, text.value)
		}
	}
	if checked < 40 {
		t.Errorf("found only %d messages; has the style of logging changed?", checked)
	}
}

func TestTroubleshootingQuotesOnlyExistingMessages(t *testing.T) {
	t.Parallel()
	texts := libraryStrings(t)
	for _, quote := range quotedMessages(t) {
		re := regexp.MustCompile(pattern(quote))
		if !slices.ContainsFunc(texts, func(text sourceString) bool { return re.MatchString(text.value) }) {
			t.Errorf("%s quotes %q, which is not in the source", troubleshootingPage, quote)
		}
	}
}

func TestWhichStringsNeedAnEntry(t *testing.T) {
	t.Parallel()
	const source = `package p
var ErrHeld = errors.New("redlock: held")
var errInternal = errors.New("redlock: internal")
const warnEviction = "may evict locks"
func f() {
	log.Warn("no prefix", "key", "the value of an attribute")
	log.Error("schedule: two" + " parts")
	log.Warn("redlock: " + text)
	log.Info("schedule: all is well")
	s := summary{singular: "schedule: logged later"}
	warnings = append(warnings, "port " + port + " is unusual")
	return fmt.Errorf("schedule: wrapped: %w", err)
}`
	var got []string
	for _, text := range parseStrings(t, "p.go", source) {
		if text.needsEntry() {
			got = append(got, text.value)
		}
	}
	want := []string{"redlock: held", "may evict locks", "no prefix", "schedule: two parts",
		"schedule: logged later", "port … is unusual"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// quotedMessages returns the code spans in the first column of the page's tables.
func quotedMessages(t *testing.T) (quotes []string) {
	t.Helper()
	page, err := fs.ReadFile(repository, troubleshootingPage)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(page)) {
		if cells := strings.Split(line, "|"); len(cells) > 2 && cells[0] == "" {
			for _, span := range codeSpan.FindAllString(cells[1], -1) {
				quotes = append(quotes, strings.Trim(span, "`"))
			}
		}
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

// A sourceString is a string literal, or a concatenation that contains one.
type sourceString struct {
	value    string // with a wildcard for each operand that is not a literal
	position token.Position
	callee   string   // the function whose first argument the string is, if any
	scopes   []string // the enclosing function, variable or constant, and any slice appended to
}

var (
	// logPrefix matches the start of every log message and sentinel error.
	logPrefix = regexp.MustCompile(`^(redlock|schedule): `)
	// notAMessage matches strings that only frame a message, and single words such as keys.
	notAMessage = regexp.MustCompile(`^((redlock|schedule): (node )?…?|\S*)$`)
	// warningScope matches the names of code that builds warnings for another function to log.
	warningScope = regexp.MustCompile(`^warn[A-Z]|[wW]arnings?$`)
	// sentinelScope matches the names of exported errors.
	sentinelScope = regexp.MustCompile(`^Err[A-Z]`)
)

// needsEntry reports whether the string is a sentinel error, or can be logged at level Warn or
// Error. Some messages reach the logger through a variable. A string with the prefix of a log
// message therefore counts unless it is known to serve another purpose.
func (s sourceString) needsEntry() bool {
	hasPrefix := logPrefix.MatchString(s.value)
	switch {
	case notAMessage.MatchString(s.value):
		return false
	case s.callee == "Warn", s.callee == "WarnContext", s.callee == "ErrorContext":
		return true
	case s.callee == "Info", s.callee == "Debug", s.callee == "Errorf":
		return false
	case s.callee == "New":
		return hasPrefix && slices.ContainsFunc(s.scopes, sentinelScope.MatchString)
	case slices.Contains(s.scopes, "Error"): // the Error method of an error type
		return false
	case slices.ContainsFunc(s.scopes, warningScope.MatchString):
		return len(strings.Fields(s.value)) >= 3
	}
	return hasPrefix
}

// libraryStrings returns all strings in the source of the library.
func libraryStrings(t *testing.T) (texts []sourceString) {
	t.Helper()
	for name, source := range readFiles(t, ".go") {
		if libraryFile.MatchString(name) && !toolFile.MatchString(name) {
			texts = append(texts, parseStrings(t, name, source)...)
		}
	}
	return texts
}

// parseStrings returns the strings of one file, in source order.
func parseStrings(t *testing.T, name, source string) (texts []sourceString) {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	ast.PreorderStack(file, nil, func(node ast.Node, stack []ast.Node) bool {
		expr, ok := node.(ast.Expr)
		if !ok || isConcatenation(stack[len(stack)-1]) {
			return true
		}
		if value := fold(expr); strings.Trim(value, wildcard) != "" {
			texts = append(texts, sourceString{value: value, position: files.Position(node.Pos()),
				callee: callee(stack[len(stack)-1], expr), scopes: scopes(stack)})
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

// callee returns the name of the function that parent calls, if arg is its first argument.
func callee(parent ast.Node, arg ast.Expr) string {
	if call, ok := parent.(*ast.CallExpr); ok && len(call.Args) > 0 && call.Args[0] == arg {
		return lastName(call.Fun)
	}
	return ""
}

// scopes returns the names of the declarations in the stack, and of the slices appended to.
func scopes(stack []ast.Node) (names []string) {
	for _, node := range stack {
		switch node := node.(type) {
		case *ast.FuncDecl:
			names = append(names, node.Name.Name)
		case *ast.ValueSpec:
			names = append(names, node.Names[0].Name)
		case *ast.CallExpr:
			if lastName(node.Fun) == "append" {
				names = append(names, lastName(node.Args[0]))
			}
		}
	}
	return names
}

// lastName returns "c" for the expressions c and a.b.c.
func lastName(expr ast.Expr) string {
	switch expr := expr.(type) {
	case *ast.Ident:
		return expr.Name
	case *ast.SelectorExpr:
		return expr.Sel.Name
	}
	return ""
}
