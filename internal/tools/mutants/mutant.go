package mutants

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// A Mutant is the code with one rule taken away.
type Mutant struct {
	Name string
	Rule string // the rule that it takes away, and the finding behind it
	File string // path from the module's root
	Old  string // the text to replace; it is in File exactly once
	New  string

	Package string   // the package of the test that has to fail
	Run     string   // that test, as for go test -run
	Env     []string // environment variables for the test
}

// A Result says whether the tests noticed a mutant.
type Result int

// The results.
const (
	Caught   Result = iota // the test failed
	Survived               // the test passed
	Broken                 // nothing was proved: it does not compile, or the test did not run
)

func (r Result) String() string { return [...]string{"caught", "SURVIVED", "BROKEN"}[r] }

// Apply returns the text of the mutant's file before and after the change. It writes nothing.
func (m *Mutant) Apply(root string) (before, after string, err error) {
	text, err := os.ReadFile(filepath.Join(root, m.File))
	if err != nil {
		return "", "", err
	}
	before = string(text)
	if n := strings.Count(before, m.Old); n != 1 {
		return "", "", fmt.Errorf("%s: the text is %d times in %s, want once:\n%s",
			m.Name, n, m.File, m.Old)
	}
	return before, strings.Replace(before, m.Old, m.New, 1), nil
}

// Try runs the test against the mutant. It also returns the output of go test, unless the mutant
// could not be made.
func (m *Mutant) Try(ctx context.Context, root string) (Result, string, error) {
	_, after, err := m.Apply(root)
	if err != nil {
		return Broken, "", err
	}
	dir, err := os.MkdirTemp("", "mutant")
	if err != nil {
		return Broken, "", err
	}
	defer os.RemoveAll(dir)
	mutated := filepath.Join(dir, filepath.Base(m.File))
	if err := os.WriteFile(mutated, []byte(after), 0o600); err != nil {
		return Broken, "", err
	}
	overlay, err := json.Marshal(map[string]any{
		"Replace": map[string]string{filepath.Join(root, m.File): mutated}})
	if err != nil {
		return Broken, "", err
	}
	path := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(path, overlay, 0o600); err != nil {
		return Broken, "", err
	}
	result, output := m.test(ctx, root, "-overlay", path)
	return result, output, nil
}

// Sound runs the test without the mutant. It has to pass: then the result is Survived.
func (m *Mutant) Sound(ctx context.Context, root string) (Result, string) {
	return m.test(ctx, root)
}

func (m *Mutant) test(ctx context.Context, root string, flags ...string) (Result, string) {
	args := append([]string{"test", "-count=1", "-vet=off", "-timeout=5m", "-v", "-run", m.Run},
		flags...)
	cmd := exec.CommandContext(ctx, "go", append(args, m.Package)...)
	cmd.Dir = root
	cmd.Env = append(os.Environ(), m.Env...)
	out, err := cmd.CombinedOutput()
	output := string(out)
	switch {
	case !strings.Contains(output, "=== RUN "):
		return Broken, output
	case err == nil:
		return Survived, output
	case strings.Contains(output, "panic: test timed out"):
		return Broken, output
	case strings.Contains(output, "--- FAIL: "), strings.Contains(output, "\npanic: "):
		return Caught, output // a panic on a goroutine of the code's own fails no test by name
	}
	return Broken, output
}
