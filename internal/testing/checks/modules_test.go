package checks

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// repository is the root directory of the repository.
var repository = os.DirFS(filepath.Join("..", "..", ".."))

// adapters returns the directories of the nested modules that users import.
func adapters(t *testing.T) (dirs []string) {
	t.Helper()
	files, err := fs.Glob(repository, "schedule/*/go.mod")
	if len(files) == 0 {
		t.Fatalf("found no nested module, error %v", err)
	}
	for _, file := range files {
		dirs = append(dirs, path.Dir(file))
	}
	return dirs
}

// The go command skips nested modules, so each of these files must name them.
func TestTheChecksIncludeEachAdapterModule(t *testing.T) {
	t.Parallel()
	for _, file := range []string{".ci/check-cross", ".ci/check-vuln", ".ci/install", ".ci/test",
		".github/dependabot.yml"} {
		text, err := fs.ReadFile(repository, file)
		if err != nil {
			t.Fatal(err)
		}
		for _, dir := range adapters(t) {
			if !strings.Contains(string(text), dir) {
				t.Errorf("%s does not name the module %s", file, dir)
			}
		}
	}
}

// A user can upgrade the root module and keep an older adapter. "go mod tidy" then fails if the
// adapter, or even one of its tests, imports an internal package that has moved since.
func TestAdapterModulesImportNoInternalPackageThatCanMove(t *testing.T) {
	t.Parallel()
	// Released adapters use these, so they keep their paths.
	fixed := []string{"internal/keyspace", "schedule/internal/series", "schedule/internal/txresult"}
	for _, dir := range adapters(t) {
		files, err := filepath.Glob(filepath.Join("..", "..", "..", dir, "*.go"))
		if len(files) == 0 {
			t.Fatalf("no Go files in %s, error %v", dir, err)
		}
		for file, imports := range importsByFile(t, listed{GoFiles: files}) {
			for _, path := range imports {
				isInternal := slices.Contains(strings.Split(path, "/"), "internal")
				if isInternal && !slices.Contains(fixed, path) {
					t.Errorf("%s imports %s, want only public packages", file, path)
				}
			}
		}
	}
}
