// Package release builds test programs with the last release of the library, so that tests can run
// old replicas beside new ones.
package release

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/missing"
)

// Version and commit name the last release. A rolling deploy is promised only from there.
const (
	Version = "v0.20.0"
	commit  = "00815ec7"
)

// building lets one build run at a time. With an empty cache, concurrent builds would each compile
// the standard library and the dependencies.
var building sync.Mutex

// Build compiles Go files of a main package with the library and the go.mod of the release, and
// returns the path of the binary. The binary is removed when the test ends. Build skips the test
// unless it runs in a git clone that has the release. With CI=true it fails the test instead.
func Build(tb testing.TB, files ...string) (binary string) {
	tb.Helper()
	return BuildIn(tb, ".", files...)
}

// BuildIn is like Build, with the go.mod in the given directory of the release.
func BuildIn(tb testing.TB, module string, files ...string) (binary string) {
	tb.Helper()
	requireCommit(tb)
	dir := tb.TempDir()
	root := run(tb, ".", "git", "rev-parse", "--show-toplevel")
	run(tb, root, "git", "-c", "core.autocrlf=false", "archive",
		"--output", filepath.Join(dir, "all.tar"), commit)
	run(tb, dir, "tar", "-xf", "all.tar")
	dir = filepath.Join(dir, module)
	if err := copyFiles(filepath.Join(dir, "program"), files); err != nil {
		tb.Fatal(err)
	}
	building.Lock()
	defer building.Unlock()
	// With -trimpath, the build cache is reused although the directory differs each time.
	run(tb, dir, "env", "GOWORK=off", "go", "build", "-trimpath", "-o", "binary", "./program")
	return filepath.Join(dir, "binary")
}

func requireCommit(tb testing.TB) {
	tb.Helper()
	if err := exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run(); err != nil {
		missing.Skip(tb, fmt.Sprintf("needs git and a clone that has commit %s: %v", commit, err))
	}
}

// copyFiles creates dir and copies the files into it.
func copyFiles(dir string, files []string) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, filepath.Base(file)), text, 0o600)
		}
		if err != nil {
			return fmt.Errorf("copy %s: %w", file, err)
		}
	}
	return nil
}

// run runs a command in a directory and returns its standard output.
func run(tb testing.TB, dir, name string, args ...string) string {
	tb.Helper()
	var stderr strings.Builder
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		tb.Fatalf("%v: %v\n%s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out))
}
