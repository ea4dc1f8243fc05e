package fakenode

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorumlock/quorumlock/internal/script"
)

// A page of the job list ends after pageJobs jobs or pageBytes bytes of names.
const (
	pageJobs  = 1000
	pageBytes = 256 << 10
)

// A listedJob is a member of the sorted set of jobs.
type listedJob struct {
	score    float64
	name, at string
}

func (j listedJob) compare(other listedJob) int {
	return cmp.Or(cmp.Compare(j.score, other.score), strings.Compare(j.name, other.name))
}

// jobPage implements jobs.lua. It returns one page of the job list.
func jobPage(r *run) string {
	args := make([]string, 3) // all are optional
	copy(args, r.args[1:])
	count := pageJobs
	if args[2] != "" {
		count = int(r.number(args[2]))
	}
	cursor := listedJob{score: r.number(cmp.Or(args[0], "-1")), name: args[1]}
	var rest []listedJob
	for _, name := range r.hkeys(r.key(1)) {
		at, _ := r.hget(r.key(1), name)
		if j := (listedJob{r.number(at), name, at}); j.compare(cursor) > 0 {
			rest = append(rest, j)
		}
	}
	slices.SortFunc(rest, listedJob.compare)
	var reply strings.Builder
	reply.WriteString("+ " + r.time())
	bytes := 0
	for i, j := range rest {
		appendField(&reply, j.name)
		appendField(&reply, j.at)
		if bytes += len(j.name); bytes >= pageBytes || i+1 == count {
			appendField(&reply, "more")
			break
		}
	}
	return r.limitReply(reply.String(),
		"ERR the list of jobs has a name that is too long: remove it with ZREM")
}

// limitReply returns the reply of a read, or fails the script if the reply is too long.
func (r *run) limitReply(reply, refusal string) string {
	if len(reply) > script.MaxReadReply && r.err == nil {
		r.err = replyError(refusal)
	}
	return reply
}
