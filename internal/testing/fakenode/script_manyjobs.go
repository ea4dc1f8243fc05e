package fakenode

import (
	"strings"

	"github.com/quorumlock/quorumlock/internal/script"
)

func init() {
	for jobs := 2; jobs <= script.MaxJobsPerRead; jobs++ {
		scripts[script.TicksOf(jobs)] = manyTicks
	}
}

// manyTicks implements ticks.lua for more than one job.
func manyTicks(r *run) string {
	const separator = " 4 next 0  0 "
	var reply strings.Builder
	reply.WriteString(ticks(r))
	head, budget := "+ "+r.time(), int(r.number(r.arg(4)))-len(r.hkeys(r.key(2)))
	for i := 1; 3*i+5 <= r.script.Keys && budget > 0 && r.err == nil; i++ {
		one := *r // its errors do not end the script
		one.call = call{script: script.Ticks, args: []string{r.key(3*i + 3), r.key(3*i + 4), r.key(3),
			r.key(3*i + 5), r.key(5), r.arg(1), r.arg(2), r.arg(4 + i)}}
		text := separator + strings.TrimPrefix(ticks(&one), head)
		if one.err != nil || reply.Len()+len(text) > script.MaxReadReply {
			break
		}
		reply.WriteString(text)
		budget -= len(r.hkeys(one.key(2)))
	}
	return reply.String()
}
