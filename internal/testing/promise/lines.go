package promise

import (
	"os"
	"regexp"
	"strings"
)

// internalPath matches the package of an internal type. No program can name it, so it may move.
var internalPath = regexp.MustCompile(`\binternal/[\w/]+\.`)

// LostLines returns the lines of a record, such as api.txt, that are not among the given lines.
func LostLines(record string, lines []string) (lost []string, err error) {
	content, err := os.ReadFile(record)
	if err != nil {
		return nil, err
	}
	found := make(map[string]bool)
	for _, line := range lines {
		found[internalPath.ReplaceAllString(line, "")] = true
	}
	for line := range strings.Lines(string(content)) {
		if line = strings.TrimSpace(line); !found[internalPath.ReplaceAllString(line, "")] {
			lost = append(lost, line)
		}
	}
	return lost, nil
}
