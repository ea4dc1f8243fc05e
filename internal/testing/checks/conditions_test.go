package checks

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"testing"
)

// A reader of "a && b || c" must recall which operator binds tighter, and cannot tell whether the
// author did.
func TestAndBesideOrHasParentheses(t *testing.T) {
	t.Parallel()
	root, files := filepath.Join("..", "..", ".."), token.NewFileSet()
	seen := 0
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.Name() == "testdata", path == filepath.Join(root, "out"):
			return fs.SkipDir // testdata has released programs, which must not change
		case filepath.Ext(path) != ".go":
			return nil
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		seen++
		for _, and := range bareAnds(file) {
			t.Errorf("%v: && beside ||: name the parts, or add parentheses", files.Position(and.OpPos))
		}
		return nil
	})
	if err != nil || seen == 0 {
		t.Errorf("%d files read, error %v", seen, err)
	}
}

func TestWhichConditionsLackParentheses(t *testing.T) {
	t.Parallel()
	for condition, want := range map[string]int{
		"a && b && c":         0,
		"(a && b) || c":       0,
		"a && (b || c)":       0,
		"a && b || c":         1,
		"a || b || c && d":    1,
		"a && b || c && d":    2,
		"f(a || !b && c > 0)": 1,
	} {
		expr, err := parser.ParseExpr(condition)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(bareAnds(expr)); got != want {
			t.Errorf("%s: got %d findings, want %d", condition, got, want)
		}
	}
}

// bareAnds returns each && that is an operand of || without parentheses.
func bareAnds(root ast.Node) (found []*ast.BinaryExpr) {
	for node := range ast.Preorder(root) {
		or, ok := node.(*ast.BinaryExpr)
		if !ok || or.Op != token.LOR {
			continue
		}
		for _, operand := range []ast.Expr{or.X, or.Y} {
			if and, ok := operand.(*ast.BinaryExpr); ok && and.Op == token.LAND {
				found = append(found, and)
			}
		}
	}
	return found
}
