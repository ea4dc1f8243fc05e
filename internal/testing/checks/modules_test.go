package checks

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A user can upgrade the root module and keep an older adapter. "go mod tidy" then fails if the
// adapter, or even one of its tests, imports an internal package that has moved since.
func TestAdapterModulesImportNoInternalPackageThatCanMove(t *testing.T) {
	t.Parallel()
	const fixed = "internal/keyspace" // released adapters import it
	for _, dir := range []string{"schedule/otelquorumlock", "schedule/pgxcheckpoint"} {
		files, err := filepath.Glob(filepath.Join("..", "..", "..", dir, "*.go"))
		if len(files) == 0 {
			t.Fatalf("no Go files in %s, error %v", dir, err)
		}
		for file, imports := range importsByFile(t, listed{GoFiles: files}) {
			for _, path := range imports {
				if path != fixed && slices.Contains(strings.Split(path, "/"), "internal") {
					t.Errorf("%s imports %s, want only public packages", file, path)
				}
			}
		}
	}
}
