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

// Names returns a Go file that uses all symbols as a program outside this module would. The file
// imports each package under its path, with underscores for all characters other than letters and
// digits.
func Names(release string, symbols []Symbol) ([]byte, error) {
	imports := map[string]bool{}
	var uses bytes.Buffer
	for _, symbol := range symbols {
		if symbol.use == "" {
			continue
		}
		fmt.Fprintf(&uses, "var %s\n",
			quoted.ReplaceAllStringFunc(symbol.use, func(path string) string {
				path = strings.Trim(path, "`")
				imports[path] = true
				return importName(path)
			}))
	}
	var file bytes.Buffer
	fmt.Fprintf(&file,
		"package main\n\n// All that %s exported, with the types it had.\n\nimport (\n",
		release)
	for _, path := range slices.Sorted(maps.Keys(imports)) {
		fmt.Fprintf(&file, "\t%s %q\n", importName(path), path)
	}
	fmt.Fprintf(&file, ")\n\n%s", uses.Bytes())
	return format.Source(file.Bytes())
}

// quoted matches the placeholder for a package name in Symbol.use: the package's path in
// backquotes.
var quoted = regexp.MustCompile("`[^`]*`")

var nonAlphanumeric = regexp.MustCompile("[^a-zA-Z0-9]+")

func importName(path string) string {
	return nonAlphanumeric.ReplaceAllString(strings.TrimPrefix(path, Module+"/"), "_")
}

func qualify(p *types.Package) string { return "`" + p.Path() + "`" }

func inGo(o types.Object) string { return qualify(o.Pkg()) + "." + o.Name() }

// typeInGo returns how a program writes a type. It returns "" if the type is untyped or involves an
// internal package.
func typeInGo(t types.Type) string {
	s := types.TypeString(t, qualify)
	if strings.Contains(s, "/internal/") || strings.HasPrefix(s, "untyped ") {
		return ""
	}
	return s
}

func useValue(name string, t types.Type) string {
	if s, ok := t.(*types.Signature); ok && s.TypeParams().Len() > 0 {
		return fmt.Sprintf("_ = %s[error]", name)
	}
	return fmt.Sprintf("_ %s = %s", typeInGo(t), name)
}

func useField(o *types.TypeName, f *types.Var) string {
	t := typeInGo(f.Type())
	if t == "" {
		return ""
	}
	return fmt.Sprintf("_ = %s{%s: *new(%s)}", inGo(o), f.Name(), t)
}

func useMethod(o *types.TypeName, m *types.Func) string {
	s := m.Signature()
	params := []*types.Var{types.NewParam(0, nil, "", types.NewPointer(o.Type()))}
	for v := range unnamed(s.Params()).Variables() {
		params = append(params, v)
	}
	return useValue(fmt.Sprintf("(*%s).%s", inGo(o), m.Name()),
		types.NewSignatureType(nil, nil, nil,
			types.NewTuple(params...), unnamed(s.Results()), s.Variadic()))
}
