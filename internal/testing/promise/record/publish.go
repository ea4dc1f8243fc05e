package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/quorumlock/quorumlock/internal/testing/promise"
)

// publish adds the files in staging to testdata. The API and the surface replace those of the last
// release, and the other files become the release's directory. If that would lose a recorded line,
// publish changes nothing.
func publish(staging, testdata, release string) error {
	err := errors.Join(checkLines("api.txt", staging, testdata),
		checkLines("surface.txt", staging, testdata))
	if err != nil {
		return fmt.Errorf("%s is not recorded: %w", release, err)
	}
	dir := filepath.Join(testdata, release)
	if err := os.CopyFS(dir, os.DirFS(staging)); err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	for _, name := range []string{"api.txt", "surface.txt"} {
		if err := os.Rename(filepath.Join(dir, name), filepath.Join(testdata, name)); err != nil {
			return err
		}
	}
	return nil
}

// checkLines fails unless the named file in staging has each line that it has in testdata.
func checkLines(name, staging, testdata string) error {
	staged, err := os.ReadFile(filepath.Join(staging, name))
	if err != nil {
		return err
	}
	lines := strings.Split(string(staged), "\n")
	lost, err := promise.LostLines(filepath.Join(testdata, name), lines)
	if err != nil || len(lost) == 0 {
		return err
	}
	return fmt.Errorf("%s would lose these lines; restore what they name:\n\t%s",
		name, strings.Join(lost, "\n\t"))
}
