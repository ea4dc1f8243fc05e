package mutants

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// A Mutant is the code with one rule removed.
type Mutant struct {
	Name string
	Rule string // the rule that it removes
	File string // relative to the root of the repository
	Old  string // the text to replace; File must contain it exactly once
	New  string

	Package string   // the package of the test that must fail
	Run     string   // the test, as a pattern for go test -run
	Env     []string // environment variables for the test
}

// A Result says whether the tests noticed a mutant.
type Result int

// The results.
const (
	Caught   Result = iota // the test failed
	Survived               // the test passed
	Broken                 // the mutant does not compile, or the test did not run or finish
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

// tryAlone runs the test on a build that has only this mutant, and returns the result and the
// output of go test.
func (m *Mutant) tryAlone(ctx context.Context, root string) (Result, string) {
	files, err := m.changedFiles(root)
	if err != nil {
		return Broken, err.Error()
	}
	dir, err := os.MkdirTemp("", "mutant")
	if err != nil {
		return Broken, err.Error()
	}
	defer os.RemoveAll(dir)
	overlay, err := writeOverlay(dir, files)
	if err != nil {
		return Broken, err.Error()
	}
	args := append([]string{"test", "-vet=off", "-overlay", overlay, "."}, m.testFlags()...)
	output, passed := run(ctx, m.dir(root), m.Env, "go", args...)
	return classify(output, passed), output
}

// testFunc matches the declaration of a test, and captures its name.
var testFunc = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz)\w+)\(\w+ \*testing\.[TF]\)`)

// changedFiles returns the new text of each file that the mutant's build changes, by path. Besides
// the mutated file, these are the test files: tests that will not run are renamed to "_", so that
// the compiler generates no code for them.
func (m *Mutant) changedFiles(root string) (map[string]string, error) {
	_, mutated, err := m.Apply(root)
	if err != nil {
		return nil, err
	}
	top, _, _ := strings.Cut(m.Run, "/")
	wanted, err := regexp.Compile(top)
	if err != nil {
		return nil, err
	}
	paths, err := filepath.Glob(filepath.Join(m.dir(root), "*_test.go"))
	if err != nil {
		return nil, err
	}
	files := make(map[string]string)
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		files[path] = testFunc.ReplaceAllStringFunc(string(text), func(declaration string) string {
			if name := testFunc.FindStringSubmatch(declaration)[1]; !wanted.MatchString(name) {
				return strings.Replace(declaration, name, "_", 1)
			}
			return declaration
		})
	}
	files[filepath.Join(root, m.File)] = mutated
	return files, nil
}

// writeOverlay writes the files to dir, and returns the argument for go's -overlay flag.
func writeOverlay(dir string, files map[string]string) (string, error) {
	replace := make(map[string]string)
	for path, text := range files {
		replace[path] = filepath.Join(dir, fmt.Sprint(len(replace), "-", filepath.Base(path)))
		if err := os.WriteFile(replace[path], []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, overlay, 0o600)
}

// timeoutFlag only ends a test that hangs. The longest simulations need minutes of CPU time, and
// share the processors with other tests.
const timeoutFlag = "-test.timeout=40m"

// testFlags returns the flags that select the mutant's test, for go test or for a test binary.
func (m *Mutant) testFlags() []string {
	return []string{"-test.count=1", timeoutFlag, "-test.failfast", "-test.v", "-test.run", m.Run}
}

// dir returns the directory of the mutant's test, which may be in another module.
func (m *Mutant) dir(root string) string { return filepath.Join(root, m.Package) }

// run runs a program in a directory, with additional environment variables.
func run(
	ctx context.Context, dir string, env []string, program string, args ...string,
) (output string, passed bool) {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = dir
	// CI=true makes a test fail if it lacks a server. A skipped test would pass, and the mutant would
	// seem to survive. The compiler is faster with fewer garbage collections.
	cmd.Env = append(os.Environ(), "CI=true", "GOGC=800", "RAPID_NOFAILFILE=true")
	cmd.Env = append(cmd.Env, env...)
	out, err := cmd.CombinedOutput()
	return string(out), err == nil
}

// classify derives the result from the output of go test -v.
func classify(output string, passed bool) Result {
	switch {
	case !strings.Contains(output, "=== RUN "):
		return Broken
	case passed:
		return Survived
	case strings.Contains(output, "panic: test timed out"):
		return Broken
	case strings.Contains(output, "--- FAIL: "), strings.Contains(output, "\npanic: "):
		return Caught // a panic on one of the product's goroutines names no test
	}
	return Broken
}
