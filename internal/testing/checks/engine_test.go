package checks

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/missing"
)

// These tests are not parallel, for the reason in parts_test.go.

// makeIntegration runs the script of "make integration" with fakes, so it contacts no engine. In
// env, CONTEXT is the address in Docker's context, and SYSTEM is what uname prints. As on macOS,
// PATH has no timeout.
func makeIntegration(t *testing.T, env ...string) (string, error) {
	bin := t.TempDir()
	for _, name := range []string{"bash", "cat", "dirname", "mktemp", "od", "rm", "tr"} {
		path, err := exec.LookPath(name)
		if err != nil {
			missing.Skip(t, err)
		}
		if err := os.Symlink(path, filepath.Join(bin, name)); err != nil {
			t.Fatal(err)
		}
	}
	for name, text := range map[string]string{
		"docker": `[ "$1" != context ] || echo "$CONTEXT"`,
		"go":     `echo "tests ran on <$DOCKER_HOST>"`,
		"uname":  `echo "${SYSTEM:-Linux}"`,
	} {
		err := os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+text+"\n"), 0o700)
		if err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), "../../../.ci/integration-containers")
	cmd.Env = append(env, "PATH="+bin, "TMPDIR="+t.TempDir())
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestTheContainerTestsUseTheEngineOfTheDockerCommand(t *testing.T) {
	for env, engine := range map[string]string{
		"":                            "",
		"CONTEXT=unix:///colima.sock": "unix:///colima.sock",
		"CONTEXT=tcp://[::1]:1":       "tcp://[::1]:1",

		"CONTEXT=ssh://far.invalid DOCKER_HOST=tcp://127.0.0.1:1": "tcp://127.0.0.1:1",
	} {
		out, err := makeIntegration(t, strings.Fields(env)...)
		if want := "tests ran on <" + engine + ">"; err != nil || !strings.Contains(out, want) {
			t.Errorf("%s: got %v and\n%s\nwant %q", env, err, out, want)
		}
	}
}

func TestARemoteEngineIsRefusedBeforeAnyTestRuns(t *testing.T) {
	for _, env := range []string{"CONTEXT=ssh://far.invalid", "DOCKER_HOST=tcp://far.invalid:1"} {
		_, engine, _ := strings.Cut(env, "=")
		out, err := makeIntegration(t, env)
		want := "cannot use the remote engine " + engine
		if err == nil || !strings.Contains(out, want) || strings.Count(out, "\n") != 1 {
			t.Errorf("got %v and\n%s\nwant an error, and one line with %q", err, out, want)
		}
	}
}

func TestTheLastLineOfTheContainerTestsSaysWhatTheyLeftOut(t *testing.T) {
	for system, want := range map[string]string{
		"Linux":  "nothing left out, nothing left behind\n",
		"Darwin": "the clock steps of TestHistories (not Linux)\n",
	} {
		out, err := makeIntegration(t, "SYSTEM="+system)
		if err != nil || !strings.HasSuffix(out, want) {
			t.Errorf("%s: got %v and\n%s\nwant %q last", system, err, out, want)
		}
	}
}
