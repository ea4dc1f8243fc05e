package status_test

import (
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
)

const inGocronsQueue = "waiting in gocron's queue"

// blockedProgram returns a started program whose only slot is in use from 00:01 to 00:06.
func (f *fixture) blockedProgram() *program {
	p := f.program("web-1", gocron.WithLimitConcurrentJobs(1, gocron.LimitModeWait))
	p.add("export", "1 0 * * *", takes(5*time.Minute, nil))
	p.Start()
	return p
}

func TestThePageShowsATickInGocronsQueueWithoutAnAlarm(t *testing.T) {
	t.Parallel()
	minute := func(n int) time.Time { return time.Date(2000, 1, 1, 0, n, 0, 0, time.UTC) }
	with := func(opts ...gocron.JobOption) func(*program) {
		return func(p *program) { p.add("mail", "2,30 * * * *", takes(0, nil), opts...) }
	}
	for name, add := range map[string]func(*program){
		"a crontab":        with(),
		"RepeatUnfinished": with(schedule.RepeatUnfinished(true)),
		"a stop time":      with(gocron.WithStopAt(gocron.WithStopDateTime(minute(50)))),
		"one-time jobs of one name": func(p *program) {
			for _, n := range []int{2, 30} {
				_, err := p.NewJob(gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(minute(n))),
					gocron.NewTask(func() {}), gocron.WithName("mail"))
				must(p.t, err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(f *fixture) {
				p := f.blockedProgram()
				add(p)
				f.until("00:01:50")
				get(f, p.page, "/").says("All 2 jobs are on time").lacks(inGocronsQueue)
				f.until("00:05:59")
				get(f, p.page, "/").says("1 job is queued", inGocronsQueue).lacks("on time", "attention")
				get(f, p.page, "/?job=mail").says(inGocronsQueue)
				get(f, p.page, "/?job=export").lacks(inGocronsQueue)
				f.until("00:06:01")
				get(f, p.page, "/").says("All 2 jobs are on time").lacks(inGocronsQueue)
			})
		})
	}
}

func TestThePageNamesGocronsQueueBesideTheTicksThatItCosts(t *testing.T) {
	inBubble(t, func(f *fixture) {
		p := f.blockedProgram()
		p.add("mail", "2-59 * * * *", takes(0, nil))
		p.add("paused", "2-59 * * * *", takes(0, nil))
		f.until("00:00:30")
		p.post("paused", "do=pause")
		f.until("00:05:50")
		get(f, p.page, "/").says("1 of 3 jobs needs attention", inGocronsQueue)
		get(f, p.page, "/?job=paused").lacks(inGocronsQueue)
		get(f, p.metrics, "/").has(`quorumlock_job_failures{quorumlock_job_name="mail"} 3`)
	})
}
