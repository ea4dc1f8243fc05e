package checks

import (
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// clientAddr matches a literal address in the options of a go-redis client.
var clientAddr = regexp.MustCompile(`redis\.Options\{[^}]*Addr:\s*"([^"]*)"`)

// Tests must send nothing outside this machine. go-redis resolves the host name in an address as
// soon as a client is created, even if the client never connects.
func TestTestsUseOnlyLiteralLoopbackAddresses(t *testing.T) {
	t.Parallel()
	root := filepath.Join("..", "..", "..")
	seen := 0
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		for _, found := range clientAddr.FindAllSubmatch(text, -1) {
			seen++
			addr, err := netip.ParseAddrPort(string(found[1]))
			if err != nil || !addr.Addr().Unmap().IsLoopback() {
				t.Errorf("%s: a client of %q, want a literal loopback address", path, found[1])
			}
		}
		return err
	})
	if err != nil || seen == 0 {
		t.Errorf("%d clients found, error %v", seen, err)
	}
}
