package promise

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
)

// NewUserModule copies testdata/program to the empty directory dir, as a separate module that uses
// the public modules of a checkout. The program can therefore import only what users can. here is
// this package's directory.
func NewUserModule(dir, checkout, here string) error {
	program := filepath.Join(here, "testdata", "program")
	if err := os.CopyFS(dir, os.DirFS(program)); err != nil {
		return err
	}
	files := os.DirFS(checkout)
	nested, err := fs.Glob(files, "schedule/*/go.sum")
	if err != nil {
		return err
	}
	sums := append(nested, "go.sum")
	// Use the checkout's dependency versions.
	for name, sources := range map[string][]string{"go.mod": {"go.mod"}, "go.sum": sums} {
		var all []byte
		for _, source := range sources {
			content, err := fs.ReadFile(files, source)
			if err != nil {
				return err
			}
			all = append(all, content...)
		}
		if err := os.WriteFile(filepath.Join(dir, name), all, 0o600); err != nil {
			return err
		}
	}
	edit := []string{"mod", "edit", "-module=example.com/program"}
	for _, sum := range sums {
		module := path.Join(Module, path.Dir(sum))
		edit = append(edit, "-require="+module+"@v0.0.0",
			"-replace="+module+"="+filepath.Join(checkout, path.Dir(sum)))
	}
	return Go(dir, edit...)
}

// Go runs the go command in a module created by NewUserModule. It may update go.mod, as go get
// does.
func Go(dir string, args ...string) error {
	cmd := goCommand(dir, args...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w\n%s", cmd, err, out)
	}
	return nil
}

func goCommand(dir string, args ...string) *exec.Cmd {
	cmd := exec.Command("go", args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GOFLAGS="+os.Getenv("GOFLAGS")+" -mod=mod", "GOWORK=off")
	return cmd
}

// Programs holds the paths of the binaries that Build creates.
type Programs struct {
	Tests   string // the tests of the user's program
	Command string // quorumlock
}

// Build compiles the tests of a module created by NewUserModule, and the quorumlock command of its
// checkout.
func Build(dir string) (Programs, error) {
	p := Programs{filepath.Join(dir, "user.test"), filepath.Join(dir, "quorumlock")}
	if err := Go(dir, "test", "-vet=off", "-c", "-o", p.Tests, "."); err != nil {
		return p, err
	}
	return p, Go(dir, "build", "-o", p.Command, Module+"/redlock/cmd/quorumlock")
}
