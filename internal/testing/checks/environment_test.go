package checks

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/missing"
)

// These tests are not parallel, for the reason in parts_test.go.

// usesEnvironment matches the first line of a script's code that runs go, selects a server, or
// sources the environment for both.
var usesEnvironment = regexp.MustCompile(
	`(?m)^[^#\n]*(\bgo |QUORUMLOCK_REDIS_SERVER|source \S*\.ci/environment\.sh).*`)

func TestEachScriptFirstSourcesTheEnvironment(t *testing.T) {
	scripts, err := filepath.Glob("../../../.ci/*")
	if err != nil || len(scripts) == 0 {
		t.Fatalf("got the scripts %q, error %v", scripts, err)
	}
	for _, script := range append(scripts, "../../../integration/soak/build") {
		text, err := os.ReadFile(script)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasPrefix(string(text), "#!") { // another script sources it
			continue
		}
		first := usesEnvironment.FindString(string(text))
		if first != "" && !strings.Contains(first, ".ci/environment.sh") {
			t.Errorf("%s: got %q, want it to source .ci/environment.sh before that", script, first)
		}
	}
}

func TestTheEnvironmentIgnoresAWorkspaceAndFallsBackToValkey(t *testing.T) {
	if _, err := exec.LookPath("bash"); err != nil {
		missing.Skip(t, err)
	}
	for _, c := range []struct{ installed, chosen, want string }{
		{"redis-server valkey-server", "", "off,"},
		{"valkey-server", "", "off,valkey-server"},
		{"valkey-server", "keydb-server", "off,keydb-server"},
		{"", "", "off,"},
	} {
		bin := t.TempDir()
		for name := range strings.FieldsSeq(c.installed) {
			if err := os.WriteFile(filepath.Join(bin, name), nil, 0o700); err != nil {
				t.Fatal(err)
			}
		}
		cmd := exec.CommandContext(t.Context(), "bash", "-euc",
			`source ../../../.ci/environment.sh; printf %s "$GOWORK,$QUORUMLOCK_REDIS_SERVER"`)
		cmd.Env = []string{"PATH=" + bin, "QUORUMLOCK_REDIS_SERVER=" + c.chosen}
		if out, err := cmd.CombinedOutput(); err != nil || string(out) != c.want {
			t.Errorf("%+v: got %q, error %v", c, out, err)
		}
	}
}
