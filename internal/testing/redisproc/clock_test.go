package redisproc

import (
	"bytes"
	"debug/elf"
	"fmt"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/long"
)

// The container tests compile the shim on this machine, and load it in an image. The oldest of
// those, redis:7, is based on Debian 12.
func TestTheShimNeedsNoNewerGlibcThanDebian12Has(t *testing.T) {
	t.Parallel()
	long.Processes(t)
	shim, err := ClockShim()
	if mayBeMissing(err) {
		skip(t, err)
	}
	if err != nil {
		t.Fatal(err)
	}
	file, err := elf.NewFile(bytes.NewReader(shim))
	if err != nil {
		t.Fatal(err)
	}
	symbols, err := file.ImportedSymbols()
	if err != nil {
		t.Fatal(err)
	}
	for _, symbol := range symbols {
		var minor int
		if _, err := fmt.Sscanf(symbol.Version, "GLIBC_2.%d", &minor); err == nil && minor > 36 {
			t.Errorf("%s needs %s, want at most GLIBC_2.36", symbol.Name, symbol.Version)
		}
	}
}
