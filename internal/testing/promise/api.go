package promise

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"slices"
	"strings"
)

// Module is the path of this module.
const Module = "github.com/quorumlock/quorumlock"

// A Symbol is one element of the exported API that a program can rely on.
type Symbol struct {
	Line string // its line in api.txt
	use  string // a declaration that compiles only while the symbol keeps its type; or ""
}

// API lists the symbols that a module created by NewUserModule can import, sorted by line. An
// interface that users can implement is a single symbol with all its methods, because an added
// method would break their implementations.
func API(dir string) ([]Symbol, error) {
	packages, err := load(dir)
	if err != nil {
		return nil, err
	}
	var symbols []Symbol
	for _, p := range packages {
		for _, name := range p.Scope().Names() {
			if o := p.Scope().Lookup(name); o.Exported() {
				symbols = append(symbols, symbolsOf(o)...)
			}
		}
	}
	slices.SortFunc(symbols, func(a, b Symbol) int { return strings.Compare(a.Line, b.Line) })
	return symbols, nil
}

// load imports the public packages from the go command's export data. It skips quorum, which is
// public only for readers.
func load(dir string) ([]*types.Package, error) {
	list := goCommand(dir, "list", "-export", "-deps", "-f",
		"{{.ImportPath}} {{.Name}} {{.Export}}",
		Module+"/redlock/...", Module+"/schedule/...")
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("%v: %w", list, err)
	}
	compiled, public := map[string]string{}, []string{}
	for line := range strings.Lines(string(out)) {
		words := strings.Fields(line)
		if len(words) < 3 { // unsafe
			continue
		}
		path := words[0]
		compiled[path] = words[2]
		short, ours := strings.CutPrefix(path, Module+"/")
		if ours && !strings.Contains("/"+short, "/internal/") && words[1] != "main" &&
			!strings.HasPrefix(short, "quorum") {
			public = append(public, path)
		}
	}
	from := importer.ForCompiler(token.NewFileSet(), "gc",
		func(path string) (io.ReadCloser, error) {
			return os.Open(compiled[path])
		})
	var packages []*types.Package
	for _, path := range public {
		p, err := from.Import(path)
		if err != nil {
			return nil, err
		}
		packages = append(packages, p)
	}
	return packages, nil
}

// typeText formats a type with full package paths, shortened for this module.
func typeText(t types.Type) string {
	return types.TypeString(t, func(p *types.Package) string {
		return strings.TrimPrefix(p.Path(), Module+"/")
	})
}

func symbolsOf(o types.Object) []Symbol {
	name := strings.TrimPrefix(o.Pkg().Path(), Module+"/") + "." + o.Name()
	switch o := o.(type) {
	case *types.Const:
		return []Symbol{{fmt.Sprintf("const %s %s = %s", name, typeText(o.Type()),
			o.Val().ExactString()),
			useValue(inGo(o), o.Type())}}
	case *types.Func:
		return []Symbol{{"func " + name + signature(o.Signature()), useValue(inGo(o), o.Type())}}
	case *types.TypeName:
		return symbolsOfType(name, o)
	}
	return []Symbol{{fmt.Sprintf("var %s %s", name, typeText(o.Type())),
		useValue(inGo(o), o.Type())}}
}

func symbolsOfType(name string, o *types.TypeName) []Symbol {
	var symbols []Symbol
	add := func(use, format string, args ...any) {
		symbols = append(symbols, Symbol{fmt.Sprintf(format, args...), use})
	}
	empty := fmt.Sprintf("_ = *new(%s)", inGo(o))
	switch u := o.Type().Underlying().(type) {
	case *types.Interface:
		return symbolsOfInterface(name, o, u)
	case *types.Struct:
		add(empty, "type %s struct", name)
		if types.Comparable(u) {
			add(fmt.Sprintf("_ = %s{} == %[1]s{}", inGo(o)), "type %s can be compared", name)
		}
		for f := range u.Fields() {
			if f.Exported() {
				add(useField(o, f), "field %s.%s %s", name, f.Name(), typeText(f.Type()))
			}
		}
	default:
		add(empty, "type %s %s", name, typeText(u))
	}
	byValue := types.NewMethodSet(o.Type())
	for s := range types.NewMethodSet(types.NewPointer(o.Type())).Methods() {
		m := s.Obj().(*types.Func)
		if !m.Exported() {
			continue
		}
		receiver := "*" + name
		if byValue.Lookup(m.Pkg(), m.Name()) != nil {
			receiver = name
		}
		add(useMethod(o, m), "method (%s) %s%s", receiver, m.Name(), signature(m.Signature()))
	}
	return symbols
}

func symbolsOfInterface(name string, o *types.TypeName, u *types.Interface) []Symbol {
	var methods []string
	hidden := false
	for m := range u.Methods() {
		if m.Exported() {
			methods = append(methods, m.Name()+signature(m.Signature()))
		} else {
			hidden = true
		}
	}
	empty := fmt.Sprintf("_ = *new(%s)", inGo(o))
	if !hidden {
		return []Symbol{{fmt.Sprintf("type %s interface{ %s }", name, strings.Join(methods, "; ")),
			empty}}
	}
	// Users cannot implement the interface, so it may gain methods.
	symbols := []Symbol{{"type " + name + " interface that only its package implements", empty}}
	for _, m := range methods {
		symbols = append(symbols, Symbol{Line: fmt.Sprintf("method (%s) %s", name, m)})
	}
	return symbols
}

// signature formats a function's type without its parameter names, which may change.
func signature(s *types.Signature) string {
	if s.TypeParams().Len() > 0 { // keep the names, which the type parameters need
		return strings.TrimPrefix(typeText(s), "func")
	}
	return strings.TrimPrefix(typeText(types.NewSignatureType(nil, nil, nil,
		unnamed(s.Params()), unnamed(s.Results()), s.Variadic())), "func")
}

func unnamed(t *types.Tuple) *types.Tuple {
	var all []*types.Var
	for v := range t.Variables() {
		all = append(all, types.NewParam(token.NoPos, nil, "", v.Type()))
	}
	return types.NewTuple(all...)
}
