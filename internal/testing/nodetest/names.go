package nodetest

import (
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// names are lock names with characters that a client, the protocol or a script could get wrong.
var names = map[string]string{
	"NUL":           "a\x00b",
	"braces":        "{a}b{",
	"invalid UTF-8": "\xff\xfe\xc3\x28",
	"unicode":       "täglich/✓",
	"line break":    "a\r\nb\n",
	"spaces":        " a  b ",
	"digits":        "12345678901234567890",
	"pattern":       "a*[b]?\\",
	"quotes":        `"a'` + "`%s%d",
	"one KiB":       strings.Repeat("x", 1024),
	"one MiB":       strings.Repeat("x", 1<<20),
}

var nameCases = func() []testCase {
	var cases []testCase
	for what, name := range names {
		cases = append(cases, testCase{what, func(f *fixture) { f.named(name).runLifecycle() }})
	}
	return append(cases,
		testCase{"names that differ in one byte are different locks", func(f *fixture) {
			first, second := f.named("a\x00b"), f.named("a\x00c")
			first.acquire(first.request("ql1:me/1"), script.Done)
			second.acquire(second.request("ql1:me/2"), script.Done)
			first.wantHolder("ql1:me/1")
			second.wantHolder("ql1:me/2")
		}},
		testCase{"owner tokens may contain any bytes", func(f *fixture) {
			for i, token := range foreignTokens {
				if token == "" {
					continue
				}
				f := f.named("job" + digits(uint64(i)))
				f.acquire(f.request(token), script.Done)
				f.wantHolder(token)
				f.extend(token, time.Minute, week, script.Done)
				f.release(token, script.Done)
			}
		}})
}()

// runLifecycle acquires, extends, raises and releases a lock, and checks each step.
func (f *fixture) runLifecycle() {
	req := f.request("ql1:me/1")
	f.acquire(req, script.Done)
	f.wantHolder(req.Token)
	f.extend(req.Token, time.Minute, week, script.Done)
	f.wantTTL(f.keys.Lock, time.Minute)
	f.raise(req.Token, req.Proposed+7, script.Done)
	f.wantCounter(digits(req.Proposed + 7))
	f.acquire(f.request("ql1:other/1"), script.OtherOwner)
	f.release(req.Token, script.Done)
	f.wantHolder("")
}
