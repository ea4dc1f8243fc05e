package wrapper

import (
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"

	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

// explainCrontab adds the job's name and a remedy to gocron's refusal of a job, if only the crontab
// is at fault. Any other error stays as it is, because a program may compare it with ==.
func (s *lockedScheduler) explainCrontab(
	when gocron.JobDefinition, task gocron.Task, opts []gocron.JobOption, refusal error,
) error {
	if !gocronx.IsCronJob(when) {
		return refusal
	}
	// gocron shows the name only of a job that it accepts.
	job, err := s.traits.ReadJob(uuid.Nil, gocron.DurationJob(time.Hour), task, opts)
	switch {
	case err != nil:
		return refusal
	case job.OwnCron: // the user's parser has its own rules
		return jobError(job.Name, gocronx.Printable(refusal))
	}
	return jobError(job.Name, spec.ExplainRefusal(when, refusal, s.traits.Clock.Now()))
}
