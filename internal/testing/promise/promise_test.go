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

	"github.com/quorumlock/quorumlock/internal/testing/hermetic"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// checkout returns the root directory of the module under test.
func checkout(t *testing.T) string {
	t.Helper()
	dir, err := filepath.Abs(filepath.Join("..", "..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// releases returns the release directories in testdata.
func releases(t *testing.T) []string {
	t.Helper()
	found, err := filepath.Glob("testdata/*/record.json")
	if err != nil || len(found) == 0 {
		t.Fatalf("no release in testdata: %v", err)
	}
	for i, file := range found {
		found[i] = filepath.Base(filepath.Dir(file))
	}
	return found
}

func TestReleasedAPIIsUnchanged(t *testing.T) {
	t.Parallel()
	long.Processes(t)
	dir := t.TempDir()
	if err := NewUserModule(dir, checkout(t), "."); err != nil {
		t.Fatal(err)
	}
	today, err := API(dir)
	if err != nil {
		t.Fatal(err)
	}
	wantRecorded(t, "api.txt", today)
	modules, err := filepath.Glob(filepath.Join("..", "..", "..", "schedule", "*", "go.mod"))
	if err != nil || len(modules) == 0 {
		t.Fatalf("no nested module: %v", err)
	}
	for _, file := range modules {
		nested := filepath.Base(filepath.Dir(file))
		want := "func schedule/" + nested + "."
		if !strings.Contains(strings.Join(today, ""), want) {
			t.Errorf("a release would not record the module %s: no line has %q", nested, want)
		}
	}
}

func TestReleasedSurfaceIsUnchanged(t *testing.T) {
	t.Parallel()
	long.Processes(t)
	p, err := build()
	if err != nil {
		t.Fatal(err)
	}
	today, err := Surface(t.Context(), checkout(t), p, redisproc.ForTest(t, 4))
	if err != nil {
		t.Fatal(err)
	}
	wantRecorded(t, "surface.txt", today)
}

// wantRecorded fails the test unless today contains every line of the named record.
func wantRecorded(t *testing.T, name string, today []string) {
	t.Helper()
	lost, err := LostLines(filepath.Join("testdata", name), today)
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range lost {
		t.Errorf("released, but now gone or changed: %s", line)
	}
}

// build compiles the program once for all tests.
var build = sync.OnceValues(func() (p Programs, err error) {
	root, err := filepath.Abs(filepath.Join("..", "..", ".."))
	if err != nil {
		return p, err
	}
	dir := filepath.Join(work, "program")
	if err := NewUserModule(dir, root, "."); err != nil {
		return p, err
	}
	return Build(dir)
})

// work is where the program is built.
var work string

func TestMain(m *testing.M) {
	hermetic.UnsetCommandVariables()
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

func TestUserProgramCompilesAndWorks(t *testing.T) {
	t.Parallel()
	long.Processes(t)
	p, err := build()
	if err != nil {
		t.Fatal(err)
	}
	runProgram(t, p, "-test.skip=StoredData|Surface")
}

// The nodes' clocks start half a minute before the recorded tick, so that the tick is due again and
// no key has expired.
func TestReleasedDataIsUsable(t *testing.T) {
	t.Parallel()
	long.Processes(t)
	p, err := build()
	if err != nil {
		t.Fatal(err)
	}
	for _, release := range releases(t) {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			dir := filepath.Join("testdata", release)
			record := filepath.Join(checkout(t), "internal", "testing", "promise", dir,
				"record.json")
			nodes := redisproc.ForTest(t, 3, redisproc.WithClock())
			restore(t, nodes, dir, tickOf(t, record).Add(-30*time.Second))
			runProgram(t, p, "-test.run=StoredData", "RECORD="+record, "COMMAND="+p.Command,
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

// restore restarts the nodes with the data of a release and sets their clocks to moment.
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

// runProgram runs tests of the user's program with extra environment variables.
func runProgram(t *testing.T, p Programs, which string, env ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), p.Tests, which, "-test.v", "-test.timeout=5m")
	cmd.Dir = filepath.Dir(p.Tests)
	cmd.Env = slices.Concat(os.Environ(), env)
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS") {
		t.Errorf("%v: %v\n%s", cmd.Args[1:], err, out)
	}
}
