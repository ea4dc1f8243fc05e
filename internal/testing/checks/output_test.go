package checks

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/missing"
)

func TestTestServersSilenceTheGoRedisLog(t *testing.T) {
	t.Parallel()
	pkgs := tree(t)
	for _, path := range []string{"internal/testing/redisproc", "internal/testing/embedded"} {
		if !slices.ContainsFunc(pkgs, func(p pkg) bool {
			return p.path == path && slices.Contains(p.deps, "internal/testing/quiet")
		}) {
			t.Errorf("%s does not import internal/testing/quiet", path)
		}
	}
}

// fakeGo stands in for the go command. The test run whose arguments contain $FAILING fails, and
// another package passes after that.
const fakeGo = `#!/bin/sh
[ "$1" = list ] && { shift; printf '%s\n' "$@"; exit; }
case "$*" in *"$FAILING"*)
	printf '%s\n' '--- FAIL: TestLock (0.01s)' '    lock_test.go:1: two holders'
	printf 'FAIL\texample\t1s\nok  \tlater\t1s\n'
	exit 1
esac
printf 'ok  \tother\t1s\n'
`

// failureAtEnd matches the last lines after fakeGo has failed. The group is the file with a copy.
var failureAtEnd = regexp.MustCompile(`two holders\nFAIL\texample\t1s\n` +
	`make test: this output is also in (out/\S+)\nmake test: FAILED: TestLock\n$`)

func TestMakeTestPrintsAFailureLast(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("bash"); err != nil {
		missing.Skip(t, err)
	}
	bin := t.TempDir()
	for name, text := range map[string]string{"go": fakeGo, "haproxy": fakeProgram} {
		if err := os.WriteFile(filepath.Join(bin, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for failing, suite := range map[string]string{
		"-short -p": "quick", "-race -p": "all", "40m -p": "all", "-coverprofile": "all",
		"40m -cpu 1": "all", "-race -cpu 1": "all", "-race ./proctest": "all",
		"-race ./...": "race", "40m ./...": "race",
	} {
		cmd := exec.CommandContext(t.Context(), "bash", "../../../.ci/test", suite)
		// The script finds the servers and a compiler, so it installs nothing.
		cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "FAILING="+failing,
			"QUORUMLOCK_REDIS_SERVER=true", "CC=true", "CI=", "LC_ALL=C")
		out, err := cmd.CombinedOutput()
		end := failureAtEnd.FindSubmatch(out)
		if err == nil || end == nil {
			t.Fatalf("%s fails: got %v and\n%s\nwant an error, and %q", failing, err, out,
				failureAtEnd)
		}
		kept := filepath.Join("../../..", string(end[1]))
		if text, err := os.ReadFile(kept); !strings.Contains(string(text), "two holders") {
			t.Errorf("%s fails: %s lacks the failure, error %v", failing, kept, err)
		}
		_ = os.Remove(kept) // it would look like a real failure
	}
}
