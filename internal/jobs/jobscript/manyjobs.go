package jobscript

import (
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// MaxJobsPerRead is the maximum number of jobs in one call of ticks.lua.
const MaxJobsPerRead = 60

// TicksOf returns Ticks with the number of keys for the given number of jobs, from 1 to
// MaxJobsPerRead. A node sees the same script for any number.
func TicksOf(jobs int) *script.Script { return ticksByJobs[jobs-1] }

var ticksByJobs = func() (all [MaxJobsPerRead]*script.Script) {
	const keysPerJob = 3
	all[0] = Ticks
	for i := 1; i < len(all); i++ {
		s := *Ticks
		s.Keys += i * keysPerJob
		all[i] = &s
	}
	return all
}()

// A JobReply is one job's part of a reply of ticks.lua.
type JobReply struct {
	Job Job
	Err error // the job's record cannot be parsed
}

// ParseManyTicks parses the reply of ticks.lua to a call for the given number of jobs. It returns
// the first of these jobs, and at least one. A damaged record fails only its own job.
func ParseManyTicks(text string, asked int) (jobs []JobReply, err error) {
	reply, texts, err := script.ParseTexts(text)
	if err != nil || len(texts)%3 != 0 {
		return nil, script.BadReply(text)
	}
	for len(texts) >= jobHeadTexts && len(jobs) < asked {
		end := jobHeadTexts
		for end < len(texts) && texts[end] != "next" {
			end += 3
		}
		job, err := parseJob(reply.Time, texts[:end])
		jobs = append(jobs, JobReply{job, err})
		if end == len(texts) {
			return jobs, nil
		}
		texts = texts[end+3:]
	}
	return nil, script.BadReply(text)
}
