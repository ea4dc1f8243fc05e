package main

import (
	"slices"
	"testing"

	"github.com/quorumlock/quorumlock/integration/mutants"
)

func TestAPathSelectsTheMutantsOfItsFiles(t *testing.T) {
	t.Parallel()
	const file = "quorum/fencing.go"
	got := matching([]string{file})
	if len(got) == 0 || slices.ContainsFunc(got, func(m mutants.Mutant) bool { return m.File != file }) {
		t.Errorf("got %v, want the mutants of %s", got, file)
	}
}

func TestEachPackageAndEnvironmentGetsOneCommand(t *testing.T) {
	t.Parallel()
	got := testCommands([]mutants.Mutant{
		{Package: "./redlock", Run: "^TestA$/^row$"},
		{Package: "./redlock", Run: "^TestA$"},
		{Package: "./redlock", Run: "^TestB$"},
		{Package: "./redlock", Run: "^TestSim$", Env: []string{"QUORUMLOCK_SEED=7"}},
	})
	want := []string{
		"QUORUMLOCK_SEED=7 go -C ./redlock test -run '^TestSim$'",
		"go -C ./redlock test -run '^TestA$|^TestB$'",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
