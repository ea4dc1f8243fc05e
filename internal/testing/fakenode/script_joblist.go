package fakenode

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// updateJobList adds or refreshes a job in the job list, which is a sorted set in Redis and a hash
// here.
func updateJobList(r *run, key, job, ttl string) {
	if e := r.find(key); r.err != nil || r.full || e != nil && e.hash == nil {
		return
	}
	r.hset(key, job, fmt.Sprint(r.nowMS()))
	r.pexpire(key, ttl)
	e, old := r.hashOf(key), float64(r.nowMS())-r.number(ttl)
	if e == nil {
		return
	}
	if e.minScore = min(e.minScore, float64(r.nowMS())); e.minScore > 0 && e.minScore >= old {
		return // avoids sorting thousands of jobs for each run
	}
	oldest := waitersOf(r, key)[0]
	if e.minScore = r.number(e.hash[oldest]); e.minScore < old {
		r.hdel(key, oldest)
	}
}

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
