package integration

import (
	"os"
	"os/exec"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/long"
)

// The example needs the name of an image that this machine has. This test is not parallel, because
// the build would slow the nodes of other tests down.
func TestTheExampleOfAUsersTestPasses(t *testing.T) {
	long.Test(t)
	image, err := findImage(t.Context())
	requireNodes(t, err)
	cmd := exec.CommandContext(t.Context(), "go", "test", "-count=1", "-race",
		"./examples/containers")
	cmd.Env = append(os.Environ(), imageVariable+"="+image)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v: %v\n%s", cmd, err, out)
	}
}
