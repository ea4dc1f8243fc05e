package checks

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const clockPath = "internal/clock"

var (
	// impureImports are the packages that a pure package must not import, with their subpackages.
	impureImports = []string{"sync", "context", "net"}
	// impureTime are the names in package time that read the clock or wait.
	impureTime = []string{"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "Tick", "Timer",
		"Ticker", "NewTimer", "NewTicker"}
	// pureClock are the only names in package clock that do neither.
	pureClock = []string{"Reading", "Earlier", "Later", "TimerDelay", "CheckUnit", "UnitAdvice",
		"Round"}
)

func TestPurePackagesOnlyDecide(t *testing.T) {
	t.Parallel()
	files := token.NewFileSet()
	for _, dir := range pure {
		names, _ := filepath.Glob(filepath.Join("..", "..", "..", dir, "*.go"))
		if len(names) == 0 {
			t.Errorf("%s is listed as pure, but has no files", dir)
		}
		for _, name := range names {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for _, found := range impurities(files, file) {
				t.Errorf("%s, but the package must be pure", found)
			}
		}
	}
}

func TestEachImpurityIsFound(t *testing.T) {
	t.Parallel()
	const clock = `import "` + module + "/" + clockPath + `"; `
	for source, want := range map[string]string{
		`func f() { go f() }`:                         "a go statement",
		`var c chan int`:                              "a channel",
		`func f() { g() <- 1 }`:                       "a channel",
		`func f() { <-g() }`:                          "a channel",
		`func f() { select {} }`:                      "a select statement",
		`import "sync"`:                               "import sync",
		`import "sync/atomic"`:                        "import sync/atomic",
		`import "context"`:                            "import context",
		`import "net/http"`:                           "import net/http",
		`import "time"; var now = time.Now`:           "time.Now",
		`import "time"; var d = time.Since(t)`:        "time.Since",
		`import "time"; var d = time.Until(t)`:        "time.Until",
		`import "time"; var c = time.After(1)`:        "time.After",
		`import "time"; var t = time.AfterFunc(1, f)`: "time.AfterFunc",
		`import "time"; var t = time.NewTimer(1)`:     "time.NewTimer",
		`import "time"; var t *time.Ticker`:           "time.Ticker",
		`import "time"; func f() { time.Sleep(1) }`:   "time.Sleep",
		`import wall "time"; var t = wall.Now()`:      "time.Now",
		`import . "time"`:                             "a dot import",
		clock + `var c clock.Clock`:                   "clock.Clock",
		clock + `var r = clock.System{}.Now()`:        "clock.System",
		clock + `var ok = clock.Sleep(nil, 1)`:        "clock.Sleep",

		`import "time"; var late = time.Unix(1, 0).After(t)`: "",
		clock + `var d = clock.Reading{}.Since(r)`:           "",
	} {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, "p.go", "package p; "+source, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		got := impurities(files, file)
		isFound := len(got) == 1 && strings.HasSuffix(got[0], ": "+want)
		if (want == "" && len(got) > 0) || (want != "" && !isFound) {
			t.Errorf("%s: got %q, want %q", source, got, want)
		}
	}
}

// impurities returns one line for each place in a file that a pure package must not have.
func impurities(files *token.FileSet, file *ast.File) (found []string) {
	imports := map[string]string{} // the paths, by their names in the file
	for _, spec := range file.Imports {
		name := path.Base(importPath(spec))
		if spec.Name != nil {
			name = spec.Name.Name
		}
		imports[name] = importPath(spec)
	}
	for node := range ast.Preorder(file) {
		if what := impurity(node, imports); what != "" {
			found = append(found, fmt.Sprintf("%v: %s", files.Position(node.Pos()), what))
		}
	}
	return found
}

// impurity describes what is impure about a node, or returns "".
func impurity(node ast.Node, imports map[string]string) string {
	switch node := node.(type) {
	case *ast.GoStmt:
		return "a go statement"
	case *ast.SelectStmt:
		return "a select statement"
	case *ast.ChanType, *ast.SendStmt:
		return "a channel"
	case *ast.UnaryExpr:
		if node.Op == token.ARROW {
			return "a channel"
		}
	case *ast.ImportSpec:
		if underAny(importPath(node), impureImports) {
			return "import " + importPath(node)
		}
		if node.Name != nil && node.Name.Name == "." { // it would hide the names below
			return "a dot import"
		}
	case *ast.SelectorExpr:
		if qualifier, ok := node.X.(*ast.Ident); ok {
			return impureName(imports[qualifier.Name], node.Sel.Name)
		}
	}
	return ""
}

// impureName returns the qualified name if it reads a clock or waits, and otherwise "".
func impureName(from, name string) string {
	switch {
	case from == "time" && slices.Contains(impureTime, name):
		return "time." + name
	case from == clockPath && !slices.Contains(pureClock, name):
		return "clock." + name
	}
	return ""
}

func importPath(spec *ast.ImportSpec) string { return short(strings.Trim(spec.Path.Value, `"`)) }
