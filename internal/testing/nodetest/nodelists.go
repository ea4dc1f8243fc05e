package nodetest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// listLifetime is long, so that no list expires while a test runs on a busy machine.
const listLifetime = time.Hour

// nodeListCases test lists.lua and findkeys.lua.
var nodeListCases = []testCase{
	{"a node keeps its first name, and the record expires", func(f *fixture) {
		for _, name := range []string{"first", "second"} {
			if got := f.lists(name, "", 0, ""); got.Name != "first" || len(got.Lists) > 0 {
				f.Errorf("offering %s: got %+v, want the name first and no list", name, got)
			}
		}
		f.wantTTL(f.listsKey(), listLifetime)
	}},
	{"a reader writes nothing", func(f *fixture) {
		if got := f.lists("", "", 0, ""); got.Name != "" || len(got.Lists) > 0 ||
			f.Data.TTL(f.listsKey()) != noKey {
			f.Errorf("got %+v and the TTL %v, want nothing", got, f.Data.TTL(f.listsKey()))
		}
		f.Data.SetHash(f.listsKey(), map[string]string{"node": "1 a", "+old": "1 1 x"}, 0)
		if got := f.lists("", "+a", f.now(), "me").Lists; len(got) > 0 {
			f.Errorf("got %+v, want no list", got)
		}
		_, kept := f.Data.HGet(f.listsKey(), "+old")
		if !kept || f.Data.TTL(f.listsKey()) != noExpiry {
			f.Error("the reader has deleted an expired list, or has set an expiry")
		}
	}},
	{"clients that agree share a field, with the latest date", func(f *fixture) {
		now := f.now()
		f.lists("a", "", 0, "")
		f.lists("a", "+a\n-b c", now-600_000, "one\n\xff")
		f.lists("a", "+a\n-b c", now-300_000, "two\n\xff")
		f.lists("a", "+a\n-b c", now-900_000, "three\n\xff")
		got := f.lists("", "", 0, "").Lists
		if len(got) != 1 || got[0].Field != "+a\n-b c" || got[0].Details != "three\n\xff" ||
			got[0].DateAge.Truncate(5*time.Minute) != 5*time.Minute || got[0].Age >= 5*time.Minute {
			f.Errorf("got %+v, want one list, just written by three and dated 5 min ago", got)
		}
	}},
	{"a list keeps its earliest rank until it waits", func(f *fixture) {
		grants := func(hours time.Duration) script.Standing {
			return script.Standing{State: script.ListGrants, At: -hours * time.Hour}
		}
		undecided, unranked := script.Standing{State: script.ListUndecided}, script.Standing{}
		waits := script.Standing{State: script.ListWaits, At: time.Hour, Rival: "b has c, d"}
		for i, step := range [][2]script.Standing{ // what is sent, and what is then stored
			{undecided, undecided}, {undecided, undecided},
			{grants(1), grants(1)}, {grants(2), grants(2)}, {grants(0), grants(2)},
			{undecided, grants(2)}, {waits, waits}, {undecided, waits}, {grants(0), grants(0)},
			{unranked, unranked}, {undecided, unranked},
		} {
			if got := f.record("+a", step[0]); got != step[1] {
				f.Errorf("step %d: got %+v, want %+v", i, got, step[1])
			}
		}
	}},
	{"a list that begins to grant ranks after all others", func(f *fixture) {
		f.record("+a\n-b", script.Standing{State: script.ListGrants, At: time.Hour})
		if got := f.record("+a", script.Standing{State: script.ListGrants}); got.At != time.Hour {
			f.Errorf("got %+v, want the other list's time, an hour from now", got)
		}
	}},
	{"a list without the node's name is not recorded", func(f *fixture) {
		for range 2 { // the first call names the node
			if got := f.lists("a", "+b", f.now(), "me").Lists; len(got) > 0 {
				f.Errorf("got %+v, want no list", got)
			}
		}
	}},
	{"a list with an expired or future date is not recorded", func(f *fixture) {
		f.lists("a", "", 0, "")
		for _, by := range []time.Duration{-2 * listLifetime, time.Minute * 10} {
			if got := f.lists("a", "+a", f.now()+by.Milliseconds(), "me").Lists; len(got) > 0 {
				f.Errorf("dated %v from now: got %+v, want no list", by, got)
			}
		}
	}},
	{"expired, future and damaged fields are replaced", func(f *fixture) {
		now := f.now()
		written := func(at int64) string { return fmt.Sprintf("%d %d x", at, at) }
		bad := map[string]string{
			"+expired": written(now - 2*listLifetime.Milliseconds()),
			"+future":  written(now + 600_000),
			"+date":    fmt.Sprintf("%d %d x", now, now+1),
			"+text":    "nonsense",
			"+long":    written(now) + strings.Repeat("x", script.MaxListSize),
		}
		fields := map[string]string{"node": fmt.Sprint(now+600_000, " future")}
		fields["+good"] = written(now)
		maps.Copy(fields, bad)
		f.Data.SetHash(f.listsKey(), fields, time.Hour)
		if got := f.lists("new", "", 0, ""); got.Name != "new" || len(got.Lists) != 1 {
			f.Errorf("got %.200v, want the name new and the good list", fmt.Sprint(got))
		}
		for field := range bad {
			if _, kept := f.Data.HGet(f.listsKey(), field); kept {
				f.Errorf("the field %s was not deleted", field)
			}
		}
	}},
	{"the oldest list gives way, and the largest record fits a reply", func(f *fixture) {
		now, fields := f.now(), map[string]string{"node": "1 new"}
		for i := range int64(script.MaxLists) {
			field := fmt.Sprintf("+%02d", i) + strings.Repeat("x", script.MaxListSize-40)
			fields[field] = fmt.Sprintf("%d %d x", now-i-1, now-i-1)
		}
		f.Data.SetHash(f.listsKey(), fields, time.Hour)
		text := f.text(Lists(f.listsKey(), "a", "+new", now, "me"))
		got, err := script.ParseLists(text)
		if err != nil || len(got.Lists) != script.MaxLists || len(text) > script.MaxReadReply {
			f.Fatalf("got %d lists in %d bytes, and %v", len(got.Lists), len(text), err)
		}
		first, last := got.Lists[0].Field, got.Lists[script.MaxLists-1].Field[:3]
		_, kept := f.Data.HGet(f.listsKey(), "+31"+strings.Repeat("x", script.MaxListSize-40))
		if first != "+new" || last != "+30" || kept {
			f.Errorf("got %.5s to %s, oldest kept: %v; want +new to +30", first, last, kept)
		}
	}},
	{"a key of another type is an error", func(f *fixture) {
		f.Data.Set(f.listsKey(), "text", time.Hour)
		f.wantError(Lists(f.listsKey(), "a", "", 0, ""), "WRONGTYPE")
	}},
	{"findkeys finds keys of any type", func(f *fixture) {
		k := f.keys
		f.Data.Set(k.Node, "text", time.Hour)
		f.Data.SetHash(k.Control, map[string]string{"a": "b"}, time.Hour)
		got, err := script.ParseFindKeys(
			f.text(Command(script.FindKeys, k.Node, k.Lock, k.Jobs, k.Control)))
		if want := []bool{true, false, false, true}; err != nil || !slices.Equal(got, want) {
			f.Errorf("got %v, %v; want %v", got, err, want)
		}
	}},
}

// Lists returns the command for lists.lua. date is in ms, by the node's clock.
func Lists(key, name, list string, date int64, details string) *script.Command {
	return listsWith(script.Standing{}, key, name, list, date, details)
}

func listsWith(
	s script.Standing, key, name, list string, date int64, details string,
) *script.Command {
	return Command(script.Lists, key, name, list, date, details, listLifetime.Milliseconds(),
		s.State, s.At.Microseconds(), s.Rival)
}

// record records a list with a standing, and returns the standing that the node then has.
func (f *fixture) record(list string, s script.Standing) script.Standing {
	f.Helper()
	f.lists("a", "", 0, "")
	reply, err := script.ParseLists(f.text(listsWith(s, f.listsKey(), "a", list, f.now(), "me")))
	if err != nil || len(reply.Lists) == 0 || reply.Lists[0].Field != list {
		f.Fatalf("got %+v and %v, want the list %q first", reply, err, list)
	}
	got := reply.Lists[0].Standing
	got.At = got.At.Round(time.Hour)
	return got
}

func (f *fixture) listsKey() string { return strings.TrimSuffix(f.keys.Node, "node") + "lists" }

// lists sends lists.lua, and returns the reply.
func (f *fixture) lists(name, list string, date int64, details string) script.ListsReply {
	f.Helper()
	reply, err := script.ParseLists(f.text(Lists(f.listsKey(), name, list, date, details)))
	if err != nil {
		f.Fatal(err)
	}
	return reply
}
