package status_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

func TestThePageAndWhyNameTheRemedyOfARefusal(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.Start()
		refuse := func(node int, reply string) result {
			f.nodes[node].Refuse(reply)
			time.Sleep(time.Minute)
			return get(f, status.Page(a.Scheduler), "/")
		}
		for reply, remedy := range map[string]string{"WRONGPASS no": "the user and password",
			"NOPERM no": "ACL LOG", "OOM no": "maxmemory", "READONLY no": "at the primary",
			"MISCONF no": "server's disk", "QUOTA exceeded": "QUOTA exceeded"} {
			refuse(0, reply).says("2 of 3 nodes vote", remedy)
			refuse(1, reply).says("No quorum", remedy).has("notice outage").lacks("has stopped")
			_, err := schedule.Why(f.Context(), a.client, "sync", time.Now())
			if !strings.Contains(fmt.Sprint(err), remedy) {
				f.Errorf("Why: got %v, want %q", err, remedy)
			}
			refuse(1, "").lacks("No quorum")
		}
	})
}

func TestThePageOfAClosedClientDoesNotBlameRedis(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.Start()
		must(f, a.client.Close())
		get(f, status.Page(a.Scheduler), "/").says("The client is closed", "Leave Redis alone").
			lacks("No quorum")
	})
}

func TestAnOutageOfFewJobsIsAnIncidentForAnHour(t *testing.T) {
	for jobs, want := range map[int]string{1: "1 job missed", 2: "2 jobs missed"} {
		t.Run(want, func(t *testing.T) {
			inBubble(t, func(f *fixture) {
				p := f.program("web-1")
				for i := range jobs {
					p.add(fmt.Sprint("sync", i), "*/10 * * * *", takes(0, nil))
				}
				p.Start()
				f.until("00:19:10")
				f.freeze(2)
				f.until("00:22:10")
				f.freeze(0)
				f.until("00:31:10")
				get(f, p.page, "/").says(want, "See the ticks").lacks("on time")
				f.until("01:21:10")
				get(f, p.page, "/").says("on time")
			})
		})
	}
}

func TestARunThatCannotBeCanceledHasNoButtonForThat(t *testing.T) {
	inBubble(t, func(f *fixture) {
		p := f.program("web-1")
		_, err := p.NewJob(gocron.CronJob(minutely, false),
			gocron.NewTask(func() { <-f.Context().Done() }), gocron.WithName("sync"))
		must(f, err)
		p.Start()
		f.until("00:05:30")
		get(f, p.page, "/?job=sync").says("cannot be canceled").lacks("Cancel run")
	})
}
