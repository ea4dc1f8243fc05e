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

// A Thing is something of the exported API that a program can rely on.
type Thing struct {
	Line string // in api.txt
	use  string // a Go declaration that compiles as long as it is there with the same type; or ""
}

// API lists what a module that Outside made can import from its checkout, in the order of the
// lines. An interface that others can implement is one thing with all its methods, because a
// further method would break them.
func API(dir string) ([]Thing, error) {
	packages, err := load(dir)
	if err != nil {
		return nil, err
	}
	var things []Thing
	for _, p := range packages {
		for _, name := range p.Scope().Names() {
			if o := p.Scope().Lookup(name); o.Exported() {
				things = append(things, thingsOf(o)...)
			}
		}
	}
	slices.SortFunc(things, func(a, b Thing) int { return strings.Compare(a.Line, b.Line) })
	return things, nil
}

// load imports the packages that applications import, from what the go command compiled. quorum is
// not among them: it is public for readers, and the files named quorum.go in testdata have what can
// be used of it.
func load(dir string) ([]*types.Package, error) {
	list := goCommand(dir, "list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Name}} {{.Export}}",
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
	from := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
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

// text writes a type with the full paths of packages, but ours short.
func text(t types.Type) string {
	return types.TypeString(t, func(p *types.Package) string {
		return strings.TrimPrefix(p.Path(), Module+"/")
	})
}

func thingsOf(o types.Object) []Thing {
	name := strings.TrimPrefix(o.Pkg().Path(), Module+"/") + "." + o.Name()
	switch o := o.(type) {
	case *types.Const:
		return []Thing{{fmt.Sprintf("const %s %s = %s", name, text(o.Type()), o.Val().ExactString()),
			value(inGo(o), o.Type())}}
	case *types.Func:
		return []Thing{{"func " + name + signature(o.Signature()), value(inGo(o), o.Type())}}
	case *types.TypeName:
		return thingsOfType(name, o)
	}
	return []Thing{{fmt.Sprintf("var %s %s", name, text(o.Type())), value(inGo(o), o.Type())}}
}

func thingsOfType(name string, o *types.TypeName) []Thing {
	var things []Thing
	add := func(use, format string, args ...any) {
		things = append(things, Thing{fmt.Sprintf(format, args...), use})
	}
	empty := fmt.Sprintf("_ = *new(%s)", inGo(o))
	switch u := o.Type().Underlying().(type) {
	case *types.Interface:
		return thingsOfInterface(name, o, u)
	case *types.Struct:
		add(empty, "type %s struct", name)
		if types.Comparable(u) {
			add(fmt.Sprintf("_ = %s{} == %[1]s{}", inGo(o)), "type %s can be compared", name)
		}
		for f := range u.Fields() {
			if f.Exported() {
				add(field(o, f), "field %s.%s %s", name, f.Name(), text(f.Type()))
			}
		}
	default:
		add(empty, "type %s %s", name, text(u))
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
		add(method(o, m), "method (%s) %s%s", receiver, m.Name(), signature(m.Signature()))
	}
	return things
}

func thingsOfInterface(name string, o *types.TypeName, u *types.Interface) []Thing {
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
		return []Thing{{fmt.Sprintf("type %s interface{ %s }", name, strings.Join(methods, "; ")), empty}}
	}
	// Nobody else can implement it, so it may grow.
	things := []Thing{{"type " + name + " interface that only its package implements", empty}}
	for _, m := range methods {
		things = append(things, Thing{Line: fmt.Sprintf("method (%s) %s", name, m)})
	}
	return things
}

// signature is a function's type without the names of its parameters, which may change.
func signature(s *types.Signature) string {
	if s.TypeParams().Len() > 0 { // as it is: the names of type parameters occur in it
		return strings.TrimPrefix(text(s), "func")
	}
	return strings.TrimPrefix(text(types.NewSignatureType(nil, nil, nil,
		unnamed(s.Params()), unnamed(s.Results()), s.Variadic())), "func")
}

func unnamed(t *types.Tuple) *types.Tuple {
	var all []*types.Var
	for v := range t.Variables() {
		all = append(all, types.NewParam(token.NoPos, nil, "", v.Type()))
	}
	return types.NewTuple(all...)
}
