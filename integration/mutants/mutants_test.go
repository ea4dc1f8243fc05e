package mutants

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// root is the module's root directory.
const root = "../.."

// The full run takes long, so this test finds the mutants that a rename or a move has broken.
func TestEveryMutantHasItsTextAndItsTest(t *testing.T) {
	t.Parallel()
	names := make(map[string]bool)
	tests := make(map[string][]string) // by package
	for _, m := range All {
		if names[m.Name] {
			t.Errorf("two mutants are named %q", m.Name)
		}
		names[m.Name] = true
		if before, after, err := m.Apply(root); err != nil {
			t.Error(err)
		} else if before == after || m.Rule == "" || m.Run == "" {
			t.Errorf("%s: it changes nothing, or lacks its rule or its test", m.Name)
		}
		if tests[m.Package] == nil {
			tests[m.Package] = testNames(t, m.Package)
		}
		top, _, _ := strings.Cut(m.Run, "/")
		if !slices.ContainsFunc(tests[m.Package], regexp.MustCompile(top).MatchString) {
			t.Errorf("%s: no test in %s matches %s", m.Name, m.Package, top)
		}
	}
}

// testNames returns the names of a package's tests.
func testNames(t *testing.T, pkg string) (names []string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, pkg, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range testFunc.FindAllStringSubmatch(string(text), -1) {
			names = append(names, match[1])
		}
	}
	return names
}

// writeModule returns the directory of a new module with these files.
func writeModule(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	files["go.mod"] = "module example\n\ngo 1.27\n"
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestRunAcceptsOnlyAMutantThatMakesAPassingTestFail(t *testing.T) {
	t.Parallel()
	dir := writeModule(t, map[string]string{
		"a.go": "package a\n\nconst used, unused = 1, 2\n",
		"a_test.go": "package a\n\nimport \"testing\"\n\n" +
			"func TestUsed(t *testing.T) { if used != 1 { t.Fail() } }\n" +
			"func TestFails(t *testing.T) { for i := range 500 { t.Error(\"line\", i) } }\n",
	})
	mutant := func(name, values, run string) Mutant {
		return Mutant{Name: name, File: "a.go", Old: "1, 2", New: values, Package: ".", Run: run}
	}
	err := Run(t.Context(), dir, []Mutant{
		mutant("noticed", "3, 2", "TestUsed"),
		mutant("overlooked", "1, 3", "TestUsed"),
		mutant("syntax error", "1,", "TestUsed"),
		mutant("failing test", "3, 2", "TestFails"),
	}, io.Discard)
	if err == nil {
		t.Fatal("got no error")
	}
	got := regexp.MustCompile(`(?m)^[a-z ]+: (SURVIVED|BROKEN)$`).FindAllString(err.Error(), -1)
	want := []string{"overlooked: SURVIVED", "syntax error: BROKEN", "failing test: BROKEN"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q in\n%v", got, want, err)
	}
	logs := regexp.MustCompile(`the whole output is in (.*)`).FindAllStringSubmatch(err.Error(), -1)
	if len(logs) != len(want) {
		t.Fatalf("got %d files of output, want %d in\n%v", len(logs), len(want), err)
	}
	for i, part := range []string{"--- PASS: TestUsed", "syntax error", "line 0\n"} {
		if text, err := os.ReadFile(logs[i][1]); !strings.Contains(string(text), part) {
			t.Errorf("%s lacks %q, error %v", logs[i][1], part, err)
		}
	}
}
