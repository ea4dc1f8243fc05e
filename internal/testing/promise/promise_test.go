package promise

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// checkout is the module that is tested: this one.
func checkout(t *testing.T) string {
	t.Helper()
	dir, err := filepath.Abs(filepath.Join("..", "..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// releases returns the directories that record made.
func releases(t *testing.T) []string {
	t.Helper()
	found, err := filepath.Glob("testdata/*/api.txt")
	if err != nil || len(found) == 0 {
		t.Fatalf("no release in testdata: %v", err)
	}
	for i, file := range found {
		found[i] = filepath.Base(filepath.Dir(file))
	}
	return found
}

func TestWhatWasExportedIsThereWithTheSameType(t *testing.T) {
	t.Parallel()
	things, err := API(checkout(t))
	if err != nil {
		t.Fatal(err)
	}
	today := map[string]bool{}
	for _, thing := range things {
		today[thing.Line] = true
	}
	for _, release := range releases(t) {
		listed, err := os.ReadFile(filepath.Join("testdata", release, "api.txt"))
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(listed)) {
			if line = strings.TrimSpace(line); !today[line] {
				t.Errorf("gone or changed since %s: %s", release, line)
			}
		}
	}
}

// programs has the user's program, compiled with today's version, and the command.
type programs struct{ tests, command string }

// build compiles the program once for all tests. A test of each name that was ever released is that
// it compiles.
var build = sync.OnceValues(func() (p programs, err error) {
	root, err := filepath.Abs(filepath.Join("..", "..", ".."))
	if err != nil {
		return p, err
	}
	dir := filepath.Join(work, "program")
	if err := Outside(dir, root, "."); err != nil {
		return p, err
	}
	named, err := filepath.Glob("testdata/*/names.go")
	if err != nil {
		return p, err
	}
	for _, file := range named {
		content, err := os.ReadFile(file)
		if err != nil {
			return p, err
		}
		name := "names_of_" + others.ReplaceAllString(filepath.Base(filepath.Dir(file)), "_") + "_.go"
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			return p, err
		}
	}
	p = programs{filepath.Join(dir, "user.test"), filepath.Join(dir, "quorumlock")}
	if err := Go(dir, "test", "-c", "-o", p.tests, "."); err != nil {
		return p, err
	}
	return p, Go(dir, "build", "-o", p.command, Module+"/redlock/cmd/quorumlock")
})

// work is where the program is built.
var work string

func TestMain(m *testing.M) {
	os.Exit(func() int {
		dir, err := os.MkdirTemp("", "quorumlock-promise-")
		if err != nil {
			panic(err)
		}
		defer os.RemoveAll(dir)
		work = dir
		return m.Run()
	}())
}

func TestAProgramOfAReleaseCompilesAndWorks(t *testing.T) {
	t.Parallel()
	p, err := build()
	if err != nil {
		t.Fatal(err)
	}
	runProgram(t, p, "-test.skip=StoredData")
}

// The nodes' clocks begin half a minute before the tick on record, so that this tick comes again, and no
// key has expired.
func TestWhatAReleaseStoredIsGoneOnWith(t *testing.T) {
	t.Parallel()
	p, err := build()
	if err != nil {
		t.Fatal(err)
	}
	for _, release := range releases(t) {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			dir := filepath.Join("testdata", release)
			record := filepath.Join(checkout(t), "internal", "testing", "promise", dir, "record.json")
			nodes := redisproc.ForTest(t, 3, redisproc.WithClock())
			restore(t, nodes, dir, tickOf(t, record).Add(-30*time.Second))
			runProgram(t, p, "-test.run=StoredData", "RECORD="+record, "COMMAND="+p.command,
				"NODES="+strings.Join(nodes.Addrs(), " "))
		})
	}
}

func tickOf(t *testing.T, record string) time.Time {
	t.Helper()
	content, err := os.ReadFile(record)
	if err != nil {
		t.Fatal(err)
	}
	var r struct{ Tick time.Time }
	if err := json.Unmarshal(content, &r); err != nil {
		t.Fatal(err)
	}
	return r.Tick
}

// restore starts the nodes again with the data of a release, at a moment by their clocks.
func restore(t *testing.T, nodes redisproc.Nodes, dir string, moment time.Time) {
	t.Helper()
	data, err := filepath.Glob(filepath.Join(dir, "node-*.rdb"))
	if err != nil || len(data) != len(nodes) {
		t.Fatalf("data of %d nodes, %v; want %d", len(data), err, len(nodes))
	}
	for i, node := range nodes {
		content, err := os.ReadFile(data[i])
		if err != nil {
			t.Fatal(err)
		}
		if err := node.Kill(); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(node.Dir(), "dump.rdb"), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	offset := time.Until(moment)
	for _, node := range nodes {
		if err := node.StepClock(offset); err != nil {
			t.Fatal(err)
		}
		if err := node.Restart(false); err != nil {
			t.Fatal(err)
		}
	}
}

// runProgram runs tests of the user's program, with more in its environment.
func runProgram(t *testing.T, p programs, which string, env ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), p.tests, which, "-test.v", "-test.timeout=5m")
	cmd.Dir = filepath.Dir(p.tests)
	cmd.Env = slices.Concat(os.Environ(), env)
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS") {
		t.Errorf("%v: %v\n%s", cmd.Args[1:], err, out)
	}
}
