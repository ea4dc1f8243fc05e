package seeded

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

func TestOnlyAFailedSimulationLeavesItsTrace(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	got := Simulate(t, 7, func(*Trace) []string { return nil })
	if files, _ := os.ReadDir(dir); got != nil || len(files) > 0 {
		t.Fatalf("got violations %q and files %v, want none", got, files)
	}
	got = Simulate(t, 7, func(trace *Trace) []string {
		n := fakenode.New("node")
		n.SetHash("key", map[string]string{"field": "two\nlines"}, 0)
		trace.Logger("replica").Debug("started")
		time.Sleep(time.Second)
		trace.Records(n)
		return []string{"two holders"}
	})
	text, err := os.ReadFile(strings.TrimPrefix(got[0], "the trace is in "))
	want := "00:00:00.000000 replica level=DEBUG msg=started\n" +
		"00:00:01.000000 node stores key field = two|lines\n\ntwo holders\n"
	if err != nil || string(text) != want {
		t.Errorf("got trace %q and error %v, want %q", text, err, want)
	}
}

// A panic on another goroutine, or the timeout of go test, ends the process without any cleanup.
func TestTheTraceIsCompleteAtEachMoment(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	got := Simulate(t, 7, func(trace *Trace) []string {
		trace.Printf("replica", "is about to panic")
		if text := onlyFile(dir); text != "00:00:00.000000 replica is about to panic\n" {
			return []string{"the file has " + strconv.Quote(text)}
		}
		return nil
	})
	if got != nil {
		t.Errorf("got violations %q, want none", got)
	}
}

// onlyFile returns the content of the only file in a directory, or "".
func onlyFile(dir string) string {
	files, _ := filepath.Glob(filepath.Join(dir, "*"))
	if len(files) != 1 {
		return ""
	}
	text, _ := os.ReadFile(files[0])
	return string(text)
}
