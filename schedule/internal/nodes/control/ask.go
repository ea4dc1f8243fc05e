package control

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
)

// The nodes may know nothing of a job that a replica has: the replica has not started yet, its
// announcement is on the way, or the nodes have lost their data. So before an operator's call
// refuses a job as unknown, it writes a question, and each replica that has the job answers.
//
// A replica cannot announce its jobs before Start instead, because their ticks would count as
// missed.

const (
	// questionTTL spans two polls, so that a replica without Pub/Sub also sees the question.
	questionTTL = 2 * PollInterval
	// answerTTL leaves an operator time to repeat a call whose answer came too late.
	answerTTL = time.Minute
)

// NewQuestion returns the record that asks all replicas whether they have a job. now is the nodes'
// time.
func NewQuestion(job string, now time.Time) jobscript.Control {
	return jobscript.Control{Kind: jobscript.ControlAsk, Job: job, Version: now.UnixMicro(),
		Expires: now.Add(questionTTL).UnixMilli()}
}

// AnswerKey names the record that says that a replica has a job.
func AnswerKey(job string) jobscript.ControlKey {
	return jobscript.ControlKey{Kind: jobscript.ControlHave, Job: job}
}

// answerQuestions answers the open questions about the host's jobs. If the write fails, the next
// sync repeats it.
func (f *Follower) answerQuestions(ctx context.Context, all records, host Host) {
	var answers []jobscript.Control
	for key := range all {
		if key.Kind != jobscript.ControlAsk {
			continue
		}
		if _, answered := all[AnswerKey(key.Job)]; !answered && host.HasJob(ctx, key.Job) {
			answers = append(answers, jobscript.Control{ControlKey: AnswerKey(key.Job),
				Version: f.syncedAt.UnixMicro(), Expires: f.syncedAt.Add(answerTTL).UnixMilli(),
				By: f.access.Identity})
		}
	}
	if len(answers) > 0 {
		_, _ = f.access.Store.WriteControls(ctx, answers...)
	}
}
