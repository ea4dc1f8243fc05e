// Package logtest lets a test read a log while other goroutines write to it.
package logtest

import (
	"strings"
	"sync"
)

// A Buffer collects log output. Its zero value is ready, and it is safe for concurrent use.
type Buffer struct {
	mu   sync.Mutex // guards text
	text strings.Builder
}

// Write appends p to the output. It never fails.
func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

// String returns all output so far.
func (b *Buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// Lines returns the lines that contain the given text, oldest first.
func (b *Buffer) Lines(with string) (found []string) {
	for line := range strings.Lines(b.String()) {
		if strings.Contains(line, with) {
			found = append(found, strings.TrimSpace(line))
		}
	}
	return found
}
