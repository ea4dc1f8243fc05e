package dataset_test

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

var update = flag.Bool("update", false, "rewrite the output in the scenes")

// TestScenes plays the files in testdata. testdata/README.md explains their lines.
func TestScenes(t *testing.T) {
	t.Parallel()
	paths, _ := filepath.Glob("testdata/*.txt")
	if len(paths) == 0 {
		t.Fatal("no scenes")
	}
	for _, path := range paths {
		want, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		got := play(string(want))
		if *update {
			err = os.WriteFile(path, []byte(got), 0o644)
		} else if got != string(want) {
			err = fmt.Errorf("got\n%s\nwant\n%s", got, want)
		}
		if err != nil {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func play(text string) string {
	s := &scene{out: new(strings.Builder)}
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, " ") {
			continue
		}
		s.out.WriteString(line)
		words := strings.Fields(line)
		if len(words) == 0 || words[0] == "#" {
			continue
		}
		if strings.Contains(words[0], ":") {
			at := parseTime(words[0])
			s.now, words = clock.Reading{Mono: at, Wall: at}, words[1:]
		}
		f := parseFacts(words[1:])
		s.input(words[0], f)
		if len(f) > 0 {
			s.print("MISTAKE: unknown facts %v", f)
		}
	}
	return s.out.String()
}

// print writes output, in lines of at most 100 columns.
func (s *scene) print(format string, args ...any) {
	line := "   "
	for word := range strings.FieldsSeq(fmt.Sprintf(format, args...)) {
		if len(line)+1+len(word) > 100 {
			fmt.Fprintln(s.out, line)
			line = "     "
		}
		line += " " + word
	}
	fmt.Fprintln(s.out, line)
}

// brief returns the cause in an error's text, without the remedy.
func brief(err error) string {
	text, _, _ := strings.Cut(strings.TrimPrefix(err.Error(), "not usable: "), ". ")
	return text
}

// facts are the arguments of an input. Reading one removes it.
type facts map[string]string

// parseFacts parses "KEY=VALUE", "KEY", and the ID of a dataset, which is one capital letter.
func parseFacts(words []string) facts {
	f := facts{}
	for _, word := range words {
		if len(word) == 1 {
			word = "id=" + word
		}
		key, value, _ := strings.Cut(word, "=")
		f[key] = cmp.Or(value, "yes")
	}
	return f
}

func (f facts) text(key, otherwise string) string {
	defer delete(f, key)
	return cmp.Or(f[key], otherwise)
}

func (f facts) has(key string) bool   { return f.text(key, "") != "" }
func (f facts) number(key string) int { return must(strconv.Atoi(f.text(key, "0"))) }

func (f facts) duration(key, otherwise string) time.Duration {
	return must(time.ParseDuration(f.text(key, otherwise)))
}

// seen returns the INFO at the end of a batch.
func (f facts) seen(now clock.Reading) dataset.Seen {
	if reply := f.text("info", ""); reply != "" {
		return dataset.Seen{Sent: now, Err: dataset.InfoRefusal(errors.New(reply), reply == "NOPERM")}
	}
	r := redisinfo.Replication{Role: f.text("role", "master"),
		Identity: f.text("id", redisinfo.NoIdentity), PreviousIdentity: f.text("previous", ""),
		Replicas: f.number("replicas"), Silent: f.has("silent"), NoReplID: f.has("no-replid")}
	_, r.NeedsReplicas = f["good"]
	r.GoodReplicas = f.number("good")
	return dataset.Seen{Replication: r, Sent: now,
		Record: strings.Replace(f.text("record", ""), ":", " ", 1)}
}

// reply returns the record in the reply of a script.
func (f facts) reply(now clock.Reading) script.Reply {
	reply := script.Reply{Time: parseTime(f.text("replied", formatTime(now.Wall))),
		Since: parseTime(f.text("since", "01:00:00")), VotesFrom: parseTime(f.text("from", "01:00:23")),
		MaxTTL: f.duration("max", "10s"), Servers: f.number("servers")}
	if f.has("by-operator") {
		reply.VotesFrom = 0
	}
	return reply
}

// server returns a full INFO.
func (f facts) server() redisinfo.ServerInfo {
	syncs := map[string]redisinfo.Sync{"always": redisinfo.SyncAlways, "later": redisinfo.SyncLater}
	isCluster := f.has("cluster")
	return redisinfo.ServerInfo{Role: "master", Identity: f.text("id", ""), RunID: f.text("run", ""),
		Version: f.text("version", "8.0.0"), Replicated: f.text("replicated", ""),
		Replicas: f.number("replicas"), MinReplicas: f.number("min-replicas"),
		Lag: f.duration("max-lag", "10s"), Sync: syncs[f.text("sync", "")],
		RewritePending: f.has("rewriting"), Cluster: isCluster, FollowsSlot: isCluster,
		Garnet: f.has("Garnet"), Upstash: f.has("Upstash")}
}

// clusterNodes returns a reply to CLUSTER NODES.
func (f facts) clusterNodes() string {
	if f.has("denied") {
		return ""
	}
	text := "me :0@0 myself,master - 0 0 1 connected 0-16383\n" +
		strings.Repeat("r :0@0 slave me 0 0 1 connected\n", f.number("replicas")) +
		strings.Repeat("r :0@0 slave,fail me 0 0 1 connected\n", f.number("dead"))
	if f.has("slotless-primary") {
		text += "p :0@0 master - 0 0 1 connected\n"
	}
	return text
}

// parseTime returns the time since midnight.
func parseTime(text string) time.Duration {
	return must(time.Parse(time.DateTime, "1970-01-01 "+text)).Sub(time.Unix(0, 0))
}

func formatTime(t time.Duration) string {
	return time.Unix(0, int64(t)).UTC().Format("15:04:05.999")
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
