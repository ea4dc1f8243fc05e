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

// clientAddr is the address of a go-redis client, where it is written out.
var clientAddr = regexp.MustCompile(`redis\.Options\{[^}]*Addr:\s*"([^"]*)"`)

// TestNoTestAsksForNames: a test run sends nothing outside this machine. go-redis looks up the name in
// a client's address as soon as the client is made, also if it never connects there.
func TestNoTestAsksForNames(t *testing.T) {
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
