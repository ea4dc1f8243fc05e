package promise

import (
	"bytes"
	"fmt"
	"go/format"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Names returns a Go file that uses all things, as a program outside of this module can. To write it,
// a package is called by its path, with all else than letters and digits as underscores.
func Names(release string, things []Thing) ([]byte, error) {
	imports := map[string]bool{}
	var uses bytes.Buffer
	for _, thing := range things {
		if thing.use == "" {
			continue
		}
		fmt.Fprintf(&uses, "var %s\n", quoted.ReplaceAllStringFunc(thing.use, func(path string) string {
			path = strings.Trim(path, "`")
			imports[path] = true
			return called(path)
		}))
	}
	var file bytes.Buffer
	fmt.Fprintf(&file, "package main\n\n// All that %s exported, with the types it had.\n\nimport (\n",
		release)
	for _, path := range slices.Sorted(maps.Keys(imports)) {
		fmt.Fprintf(&file, "\t%s %q\n", called(path), path)
	}
	fmt.Fprintf(&file, ")\n\n%s", uses.Bytes())
	return format.Source(file.Bytes())
}

// In a Thing's use, the path of a package stands in backquotes where its name has to be.
var quoted = regexp.MustCompile("`[^`]*`")

var others = regexp.MustCompile("[^a-zA-Z0-9]+")

func called(path string) string {
	return others.ReplaceAllString(strings.TrimPrefix(path, Module+"/"), "_")
}

func qualify(p *types.Package) string { return "`" + p.Path() + "`" }

func inGo(o types.Object) string { return qualify(o.Pkg()) + "." + o.Name() }

// typeInGo is how a program names a type; "" if it cannot, because the type has to do with an
// internal package, or has no name of its own.
func typeInGo(t types.Type) string {
	s := types.TypeString(t, qualify)
	if strings.Contains(s, "/internal/") || strings.HasPrefix(s, "untyped ") {
		return ""
	}
	return s
}

func value(name string, t types.Type) string {
	if s, ok := t.(*types.Signature); ok && s.TypeParams().Len() > 0 {
		return fmt.Sprintf("_ = %s[error]", name)
	}
	return fmt.Sprintf("_ %s = %s", typeInGo(t), name)
}

func field(o *types.TypeName, f *types.Var) string {
	t := typeInGo(f.Type())
	if t == "" {
		return ""
	}
	return fmt.Sprintf("_ = %s{%s: *new(%s)}", inGo(o), f.Name(), t)
}

func method(o *types.TypeName, m *types.Func) string {
	s := m.Signature()
	params := []*types.Var{types.NewParam(0, nil, "", types.NewPointer(o.Type()))}
	for v := range unnamed(s.Params()).Variables() {
		params = append(params, v)
	}
	return value(fmt.Sprintf("(*%s).%s", inGo(o), m.Name()), types.NewSignatureType(nil, nil, nil,
		types.NewTuple(params...), unnamed(s.Results()), s.Variadic()))
}
