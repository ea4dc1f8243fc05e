package promise

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Outside puts the program of testdata into the empty directory dir, as a module of its own that
// uses a checkout of this one. So it can import only what users can. here is this package's
// directory.
func Outside(dir, checkout, here string) error {
	program := filepath.Join(here, "testdata", "program")
	if err := os.CopyFS(dir, os.DirFS(program)); err != nil {
		return err
	}
	for _, name := range []string{"go.mod", "go.sum"} { // with the versions that go with the checkout
		content, err := os.ReadFile(filepath.Join(checkout, name))
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			return err
		}
	}
	return Go(dir, "mod", "edit", "-module=example.com/program", "-require="+Module+"@v0.0.0",
		"-replace="+Module+"="+checkout)
}

// Go runs the go command in a module that Outside made. It may complete go.mod, as go get does.
func Go(dir string, args ...string) error {
	cmd := exec.Command("go", args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GOFLAGS=-mod=mod", "GOWORK=off")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w\n%s", cmd, err, out)
	}
	return nil
}
