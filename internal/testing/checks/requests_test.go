package checks

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The schedulers have the client's member.Group, to read the state of its nodes. So the compiler
// cannot keep them from sending it a command, and so from bypassing the job store's rules.
func TestUnderScheduleOnlyTheJobStoreSubmitsRequests(t *testing.T) {
	t.Parallel()
	root, files := filepath.Join("..", "..", ".."), token.NewFileSet()
	inJobStore := 0
	visit := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, name := range requestMakers(file) {
			if filepath.Dir(path) == filepath.Join(root, jobStorePath) {
				inJobStore++
			} else {
				t.Errorf("%v: %s makes a request; move it to the job store", files.Position(name.Pos()), name)
			}
		}
		return nil
	}
	if err := filepath.WalkDir(filepath.Join(root, "schedule"), visit); err != nil || inJobStore == 0 {
		t.Errorf("found %d requests in the job store, and the error %v", inJobStore, err)
	}
}

// requestMakers returns each call that gets a command.Builder, which every request needs.
func requestMakers(file *ast.File) (found []*ast.Ident) {
	for node := range ast.Preorder(file) {
		call, ok := node.(*ast.CallExpr)
		if !ok {
			continue
		}
		selector, ok := call.Fun.(*ast.SelectorExpr)
		if ok && slices.Contains([]string{"Commands", "NewBuilder"}, selector.Sel.Name) {
			found = append(found, selector.Sel)
		}
	}
	return found
}
