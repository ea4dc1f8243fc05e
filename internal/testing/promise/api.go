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

// API returns a sorted line for each symbol that a module created by NewUserModule can import. An
// interface that users can implement is a single symbol with all its methods, because an added
// method would break their implementations.
func API(dir string) ([]string, error) {
	packages, err := load(dir)
	if err != nil {
		return nil, err
	}
	var lines []string
	for _, p := range packages {
		for _, name := range p.Scope().Names() {
			if o := p.Scope().Lookup(name); o.Exported() {
				lines = append(lines, linesOf(o)...)
			}
		}
	}
	slices.Sort(lines)
	return lines, nil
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

// linesOf returns the lines of api.txt for an exported name.
func linesOf(o types.Object) []string {
	name := strings.TrimPrefix(o.Pkg().Path(), Module+"/") + "." + o.Name()
	switch o := o.(type) {
	case *types.Const:
		return []string{fmt.Sprintf("const %s %s = %s", name, typeText(o.Type()), o.Val().ExactString())}
	case *types.Func:
		return []string{"func " + name + signature(o.Signature())}
	case *types.TypeName:
		return linesOfType(name, o)
	}
	return []string{fmt.Sprintf("var %s %s", name, typeText(o.Type()))}
}

func linesOfType(name string, o *types.TypeName) (lines []string) {
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	switch u := o.Type().Underlying().(type) {
	case *types.Interface:
		return linesOfInterface(name, u)
	case *types.Struct:
		add("type %s struct", name)
		if types.Comparable(u) {
			add("type %s can be compared", name)
		}
		for f := range u.Fields() {
			if f.Exported() {
				add("field %s.%s %s", name, f.Name(), typeText(f.Type()))
			}
		}
	default:
		add("type %s %s", name, typeText(u))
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
		add("method (%s) %s%s", receiver, m.Name(), signature(m.Signature()))
	}
	return lines
}

func linesOfInterface(name string, u *types.Interface) []string {
	var methods []string
	hidden := false
	for m := range u.Methods() {
		if m.Exported() {
			methods = append(methods, m.Name()+signature(m.Signature()))
		} else {
			hidden = true
		}
	}
	if !hidden {
		return []string{fmt.Sprintf("type %s interface{ %s }", name, strings.Join(methods, "; "))}
	}
	// Users cannot implement the interface, so it may gain methods.
	lines := []string{"type " + name + " interface that only its package implements"}
	for _, m := range methods {
		lines = append(lines, fmt.Sprintf("method (%s) %s", name, m))
	}
	return lines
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
