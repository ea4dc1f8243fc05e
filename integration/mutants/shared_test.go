package mutants

import (
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const sharedSource = `package a

import _ "embed"

//go:embed a.lua
var script string

var calls int

func count() {
	calls++ // once
}

func sum(first int, rest ...int) (total int) {
	defer func() { total += first }()
	last, total := rest[len(rest)-1], rest[0]
	total += last
	return
}
`

const sharedTest = `package a

import "testing"

func TestAll(t *testing.T) {
	count()
	if calls != 1 || sum(1, 2, 3) != 6 || script[:8] != "return 1" {
		t.Fail()
	}
}
`

// sharedModule returns the directory of a module with functions and a script.
func sharedModule(t *testing.T) string {
	return writeModule(t, map[string]string{"a.go": sharedSource, "a_test.go": sharedTest,
		"a.lua": "return 1 -- one\n"})
}

func sharedMutant(name, file, before, after string) Mutant {
	return Mutant{Name: name, File: file, Old: before, New: after, Package: ".", Run: "TestAll"}
}

// A harmless change must survive, or the shared build itself would be what the tests catch.
func TestASharedBuildRunsOnlyTheSelectedChange(t *testing.T) {
	t.Parallel()
	dir := sharedModule(t)
	all := []Mutant{
		sharedMutant("no call", "a.go", "calls++", ""),
		sharedMutant("harmless call", "a.go", "once", "one time"),
		sharedMutant("wrong sum", "a.go", "+= last", "-= last"),
		sharedMutant("harmless sum", "a.go", "total += last", "total = last + total"),
		sharedMutant("wrong script", "a.lua", "1", "2"),
		sharedMutant("harmless script", "a.lua", "one", "uno"),
	}
	if got := newSharedBuild(dir, all).members; len(got) != len(all) {
		t.Errorf("the build has the mutants %v, want all %d", got, len(all))
	}
	var progress strings.Builder
	err := Run(t.Context(), dir, all, &progress)
	if err == nil || !strings.HasSuffix(progress.String(), "\n3 of 6 mutants caught\n") {
		t.Fatalf("got %v and\n%s\nwant 3 caught mutants", err, &progress)
	}
	got := regexp.MustCompile(`(?m)^[a-z ]+: SURVIVED$`).FindAllString(err.Error(), -1)
	want := []string{"harmless call: SURVIVED", "harmless sum: SURVIVED", "harmless script: SURVIVED"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q in\n%v", got, want, err)
	}
}

func TestATypeErrorInASharedBuildNamesItsMutant(t *testing.T) {
	t.Parallel()
	err := Run(t.Context(), sharedModule(t), []Mutant{
		sharedMutant("no call", "a.go", "calls++", ""),
		sharedMutant("outdated", "a.go", "total += last", "total += last + renamed"),
	}, io.Discard)
	want := regexp.MustCompile(`mutant outdated:\d+: undefined: renamed`)
	if err == nil || !want.MatchString(err.Error()) {
		t.Errorf("got %v, want an error that matches %s", err, want)
	}
}
