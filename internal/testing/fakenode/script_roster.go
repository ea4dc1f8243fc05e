package fakenode

import (
	"strconv"
	"strings"

	"github.com/quorumlock/quorumlock/internal/script"
)

func init() {
	scripts[script.Roster] = roster
	for ticks := 1; ticks <= script.MaxPeeks; ticks++ {
		scripts[script.PeekOf(ticks)] = peek
	}
}

// roster implements roster.lua.
func roster(r *run) string {
	const maxOthers, maxSize = 1000, 380
	hash, own, reply := r.key(1), r.arg(1), []string{"+"}
	if r.arg(2) == "" {
		r.hdel(hash, own)
		return "+"
	}
	r.hset(hash, own, strconv.FormatInt(r.nowMS(), 10)+" "+r.arg(2))
	r.pexpire(hash, r.arg(3))
	for _, id := range r.hkeys(hash) {
		value, _ := r.hget(hash, id)
		at, summary, ok := strings.Cut(value, " ")
		ms, _ := strconv.ParseInt(at, 10, 64)
		if age := float64(r.nowMS() - ms); !ok || age < 0 || age > r.number(r.arg(3)) ||
			len(id)+len(value) > maxSize || len(reply) > maxOthers {
			r.hdel(hash, id)
		} else if id != own {
			reply = append(reply, id+" "+summary)
		}
	}
	return strings.Join(reply, "\n")
}

// peek implements peek.lua.
func peek(r *run) string {
	const maxText = 700
	var reply strings.Builder
	reply.WriteString("+")
	for i := 1; 2*i <= r.script.Keys; i++ {
		try := *r // its errors do not end the script
		first, second, hash, lock := "", "", r.key(2*i-1), r.key(2*i)
		if result, ok := try.hget(hash, "e"+r.arg(i+1)); ok {
			first = "e" + result
		} else if record, ok := try.hget(hash, "t"+r.arg(i+1)); ok {
			first = "t" + record
			if holder, held := try.get(lock); held && r.arg(1) == "locks" {
				second = strconv.FormatInt(r.pttl(lock), 10) + " " + holder
			}
		}
		appendField(&reply, first[:min(len(first), maxText)])
		appendField(&reply, second[:min(len(second), maxText)])
	}
	return reply.String()
}
