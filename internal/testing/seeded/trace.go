package seeded

import (
	"bytes"
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// Simulate calls run in a new synctest bubble, and returns the violations that run has found. A
// goroutine that stays blocked is a violation too, and so is a refused list of nodes. If there are
// violations, the trace stays in the directory for temporary files, and the first line of the
// result names its file. The trace also stays after a data race, and if a panic or a timeout ends
// the process.
func Simulate(t *testing.T, seed uint64, run func(*Trace) []string) (violations []string) {
	file, err := os.CreateTemp("", fmt.Sprintf("quorumlock-seed-%d-*.trace", seed))
	if err != nil {
		return []string{fmt.Sprint("cannot create the trace: ", err)}
	}
	trace, returned := &Trace{file: file}, false
	defer func() {
		if v := recover(); v != nil {
			violations = append(violations, fmt.Sprint("panic: ", v))
		} else if !returned { // after a data race, synctest.Test ends this goroutine
			violations = append(violations, "the simulation failed its test")
			defer func() { t.Error(strings.Join(violations, "\n")) }()
		}
		if len(violations) == 0 {
			_, _ = file.Close(), os.Remove(file.Name())
			return
		}
		where := "the trace is in " + file.Name()
		if err := trace.finish(violations); err != nil {
			where += fmt.Sprintf(", but is incomplete: %v", err)
		}
		violations = slices.Insert(violations, 0, where)
	}()
	synctest.Test(t, func(*testing.T) { violations = run(trace) })
	violations = append(violations, trace.refusal()...)
	returned = true
	return violations
}

// A Trace lists everything that happens in one simulation, in order. Each line has the virtual time
// in UTC, the actor, and the event. A Trace is safe for concurrent use.
type Trace struct {
	mu   sync.Mutex // guards the fields below
	file *os.File   // has no buffer, which would lose the last events before a crash
	line []byte     // reused by add
	err  error      // of the first write that failed

	refused string // the first line that shows a refused list of nodes
}

// refusal returns a violation if a client has refused its list of nodes. All clients of a
// simulation have the same nodes, so no fault may cause that.
func (t *Trace) refusal() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.refused == "" {
		return nil
	}
	return []string{"a client has refused equal lists of nodes: " + t.refused}
}

// add adds a line that consists of words. It writes a line feed within a word as "|".
func (t *Trace) add(actor string, words ...string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	line := time.Now().UTC().AppendFormat(t.line[:0], "15:04:05.000000 ")
	line = append(line, actor...)
	for _, word := range words {
		line = append(append(line, ' '), strings.ReplaceAll(word, "\n", "|")...)
	}
	if t.refused == "" && bytes.Contains(line, []byte(string(fault.OtherList))) {
		t.refused = string(line)
	}
	t.line = append(line, '\n')
	_, err := t.file.Write(t.line)
	t.err = cmp.Or(t.err, err)
}

// Printf adds an event.
func (t *Trace) Printf(actor, format string, args ...any) {
	t.add(actor, fmt.Sprintf(format, args...))
}

// Logger returns a logger that adds the messages of all levels.
func (t *Trace) Logger(actor string) *slog.Logger {
	return slog.New(slog.NewTextHandler(logWriter{t, actor},
		&slog.HandlerOptions{Level: slog.LevelDebug}))
}

// A logWriter adds the lines of a slog.TextHandler, without their first attribute, the time.
type logWriter struct {
	trace *Trace
	actor string
}

func (w logWriter) Write(line []byte) (int, error) {
	_, text, _ := strings.Cut(strings.TrimSuffix(string(line), "\n"), " ")
	w.trace.add(w.actor, text)
	return len(line), nil
}

// maxReplyLen shortens the replies of reads. They only repeat what earlier commands have written.
const maxReplyLen = 200

// Command adds a command that a node has executed, with its reply.
func (t *Trace) Command(e fakenode.Executed) {
	reply := e.Reply[:min(len(e.Reply), maxReplyLen)]
	if e.Err != nil {
		reply = e.Err.Error()
	}
	words := make([]string, 0, 32)
	words = append(append(words, e.Script), e.Args...)
	t.add(e.Node.Name(), append(words, "->", reply)...)
}

// Records adds everything that the nodes store now.
func (t *Trace) Records(nodes ...*fakenode.Node) {
	for _, n := range nodes {
		for _, key := range n.Keys() {
			if text, ok := n.Get(key.Name); ok {
				t.add(n.Name(), "stores", key.Name, "=", text)
			}
			hash := n.Hash(key.Name)
			for _, field := range slices.Sorted(maps.Keys(hash)) {
				t.add(n.Name(), "stores", key.Name, field, "=", hash[field])
			}
		}
	}
}

// finish appends the violations, and closes the file of the trace.
func (t *Trace) finish(violations []string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, err := fmt.Fprintf(t.file, "\n%s\n", strings.Join(violations, "\n"))
	return cmp.Or(t.err, err, t.file.Close())
}
