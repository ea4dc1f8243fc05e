package promise

import (
	"os"
	"slices"
	"strings"
)

// LostLines returns the lines of a record, such as api.txt, that are not among the given lines.
func LostLines(record string, lines []string) (lost []string, err error) {
	content, err := os.ReadFile(record)
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(content)) {
		if line = strings.TrimSpace(line); !slices.Contains(lines, line) {
			lost = append(lost, line)
		}
	}
	return lost, nil
}
