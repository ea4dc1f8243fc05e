package change

import (
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/hermetic"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// binaries is the directory of the programs that build compiles.
var binaries string

func TestMain(m *testing.M) {
	hermetic.UnsetCommandVariables()
	// The scenes mostly wait, so by default all of them run at once.
	err := flag.Set("test.parallel", "32")
	if err == nil {
		binaries, err = os.MkdirTemp("", "change")
	}
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(binaries)
	m.Run()
}

var build = sync.OnceValue(func() error {
	cmd := exec.Command("go", "build", "-buildvcs=false", "-o", binaries, "./testdata/replica",
		"github.com/quorumlock/quorumlock/redlock/cmd/quorumlock")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w\n%s", cmd, err, out)
	}
	return nil
})

// program returns the path of "replica" or "quorumlock", built from this checkout.
func program(t *testing.T, name string) string {
	t.Helper()
	redisproc.Require(t)
	if err := build(); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(binaries, name)
}
