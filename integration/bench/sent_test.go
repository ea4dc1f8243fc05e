package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// scriptCall matches redis.call and redis.pcall, and the aliases that the scripts use for them.
var scriptCall = regexp.MustCompile(`\b(?:p?call|try)\(\s*['"](\w+)['"]`)

// computeOnly lists the fragments of scripts that call no command.
var computeOnly = []string{"pruned.lua", "brief.lua"}

// A node counts calls from scripts and from clients together, so a command that both use would be
// miscounted. INFO in admit.lua is harmless: admission happens on first contact or after a fault,
// and not while commands are counted.
func TestScriptsDoNotCallClientCommands(t *testing.T) {
	t.Parallel()
	scripts, err := filepath.Glob("../../internal/*/*script/*.lua")
	if err != nil || len(scripts) < 40 {
		t.Fatalf("scripts: got %q, %v", scripts, err)
	}
	for _, file := range scripts {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		found := scriptCall.FindAllStringSubmatch(string(text), -1)
		if len(found) == 0 && !slices.Contains(computeOnly, filepath.Base(file)) {
			t.Errorf("%s: found no calls, does it use another alias?", file)
		}
		for _, call := range found {
			command := strings.ToLower(call[1])
			admission := filepath.Base(file) == "admit.lua" && command == "info"
			if slices.Contains(clientCommands, command) && !admission {
				t.Errorf("%s calls %s, which is counted as sent by a client",
					filepath.Base(file), command)
			}
		}
	}
}
