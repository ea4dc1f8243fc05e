package mutants

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// selector is the environment variable that names the active mutant of a shared build.
const selector = "QUORUMLOCK_MUTANT"

// selectorFile is added to each package that has mutants. Its name sorts first, so its variable is
// set before the package's other variables.
const (
	selectorFile   = "0mutant.go"
	selectorSource = "package %s\n\nimport \"os\"\n\nvar activeMutant = os.Getenv(%q)\n"
)

// A sharedBuild is source code that contains many mutants at once, each behind a test of selector.
// Compiling takes far longer than most tests, and this code is compiled only once.
type sharedBuild struct {
	root     string
	branches map[string]map[site][]string // the code of the mutants, by path of the Go file
	members  map[string]bool              // by name of the mutant
}

// A site is a part of a Go file that a shared build replaces. The branches of its mutants go
// between head and tail.
type site struct {
	start, end int
	head, tail string
}

// newSharedBuild combines the mutants that change the body of a function or an embedded script.
// Each other mutant needs a build of its own.
func newSharedBuild(root string, all []Mutant) *sharedBuild {
	b := &sharedBuild{root: root, branches: map[string]map[site][]string{}, members: map[string]bool{}}
	for _, m := range all {
		before, after, err := m.Apply(root)
		if err != nil {
			continue // its own build reports the error
		}
		if path := filepath.Join(root, m.File); filepath.Ext(path) == ".go" {
			b.addFunction(m, path, before, after)
		} else {
			b.addScript(m, path, before, after)
		}
	}
	return b
}

// add records the statements that run at a site if the mutant is active.
func (b *sharedBuild) add(name, path string, at site, statements string) {
	if b.branches[path] == nil {
		b.branches[path] = map[site][]string{}
	}
	branch := fmt.Sprintf("if activeMutant == %q {\n%s\n}\n", name, statements)
	b.branches[path][at] = append(b.branches[path][at], branch)
	b.members[name] = true
}

// addFunction makes the function that a mutant changes begin with a call of its changed copy. Line
// directives attribute errors in the copy to the mutant.
func (b *sharedBuild) addFunction(m Mutant, path, before, after string) {
	start := strings.Index(before, m.Old)
	f := enclosingFunction(after, start, start+len(m.New))
	if f == nil {
		return
	}
	arguments, ok := argumentsOf(f.Type)
	function := after[offset(f.Type.Params.Pos()):offset(f.End())]
	if !ok || strings.Contains(function, "recover()") { // a copy is not the deferred function
		return
	}
	call := fmt.Sprintf("func/*line mutant %s:1*/%s(%s)", m.Name, function, arguments)
	if f.Type.Results == nil {
		call += "\nreturn"
	} else {
		call = "return " + call
	}
	body := offset(f.Body.Lbrace) + 1
	tail := fmt.Sprintf("/*line %s:%d*/", path, 1+strings.Count(before[:body], "\n"))
	b.add(m.Name, path, site{start: body, end: body, tail: tail}, call)
}

// addScript makes the variable that embeds a script hold the changed text.
func (b *sharedBuild) addScript(m Mutant, path, before, after string) {
	embedding := regexp.MustCompile(`//go:embed ` + regexp.QuoteMeta(filepath.Base(path)) +
		`\n(var \w+) string`)
	sources, _ := filepath.Glob(filepath.Join(filepath.Dir(path), "*.go"))
	for _, source := range sources {
		text, _ := os.ReadFile(source) // without a match, the mutant gets its own build
		if match := embedding.FindSubmatchIndex(text); match != nil {
			at := site{start: match[0], end: match[1],
				head: fmt.Sprintf("%s = func() string {\n", text[match[2]:match[3]]),
				tail: fmt.Sprintf("return %q\n}()", before)}
			b.add(m.Name, source, at, fmt.Sprintf("return %q", after))
		}
	}
}

// files returns the text of each file that the build changes or adds, by path.
func (b *sharedBuild) files() (map[string]string, error) {
	files := make(map[string]string)
	for path, branches := range b.branches {
		source, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, source, parser.PackageClauseOnly)
		if err != nil {
			return nil, err
		}
		text := string(source)
		lastFirst := func(x, y site) int { return y.start - x.start }
		for _, at := range slices.SortedFunc(maps.Keys(branches), lastFirst) {
			text = text[:at.start] + at.head + strings.Join(branches[at], "") + at.tail + text[at.end:]
		}
		files[path] = text
		files[filepath.Join(filepath.Dir(path), selectorFile)] =
			fmt.Sprintf(selectorSource, file.Name.Name, selector)
	}
	return files, nil
}

// enclosingFunction returns the function whose body contains a range of the source. It returns nil
// if there is none, or if the source has a syntax error.
func enclosingFunction(source string, start, end int) *ast.FuncDecl {
	file, err := parser.ParseFile(token.NewFileSet(), "", source, parser.SkipObjectResolution)
	if err != nil {
		return nil
	}
	for _, declaration := range file.Decls {
		f, ok := declaration.(*ast.FuncDecl)
		if ok && f.Body != nil && offset(f.Body.Lbrace) < start && end <= offset(f.End()) {
			return f
		}
	}
	return nil
}

// offset converts a position in the only file of a token.FileSet.
func offset(p token.Pos) int { return int(p) - 1 }

// argumentsOf returns the arguments that pass a function's parameters on to a copy in its body.
// That is impossible if a parameter has no name, or hides the name of its own type.
func argumentsOf(f *ast.FuncType) (arguments string, ok bool) {
	var names []string
	var dots string
	for _, field := range f.Params.List {
		if field.Names == nil {
			return "", false
		}
		for _, name := range field.Names {
			if name.Name == "_" || name.Name == strings.TrimLeft(types.ExprString(field.Type), "*") {
				return "", false
			}
			names = append(names, name.Name)
		}
		if _, variadic := field.Type.(*ast.Ellipsis); variadic {
			dots = "..."
		}
	}
	return strings.Join(names, ", ") + dots, true
}
