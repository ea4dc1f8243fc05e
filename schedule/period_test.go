package schedule

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// longCrontab is due at the given minutes after midnight. Its stored description lacks the offset.
func longCrontab(minutes string) string {
	return minutes + " 0" + strings.Repeat(",9", 99) + " * * *"
}

// The narrow spread delays a tick by 01:23, and the wide one by 11:23.
func TestPeriodComesFromItsRecord(t *testing.T) {
	narrow, wide := WithSpread(10*time.Minute), WithSpread(time.Hour)
	set := func(d *database, minute float64, crontab string, opts ...JobOption) {
		d.atMinute(minute)
		d.set(crontab, append(opts, WithGrace(30*second), WithCatchUp(5, time.Hour))...)
		d.publish()
	}
	nineEdits := func(d *database) {
		set(d, 0, "5 0 * * *")
		for i := range 9 {
			set(d, float64(6+i), fmt.Sprintf("5 0,%d * * *", 1+i), wide)
		}
	}
	playAll(t, []story{
		{"a long description", func(d *database) {
			set(d, 0, longCrontab("5"), narrow)
			set(d, 8, longCrontab("5"), wide)
		}, "06:23", ""},
		{"nine edits", nineEdits, "05:00", ""},
		{"nine edits, and no replica is up at the new time", func(d *database) {
			nineEdits(d)
			d.stop(d.replicas)
		}, "05:00", ""},
		{"a third offset", func(d *database) {
			set(d, 0, longCrontab("2,5"), narrow)
			set(d, 4, longCrontab("2,5"))
			set(d, 8, longCrontab("2,5"), wide)
		}, "03:23 05:00", ""},
		{"a deploy moves a tick with a long description into the past", func(d *database) {
			when := gocron.CronJob(longCrontab("1,5"), false)
			old := d.deploy("old", when, 0, wide)
			d.atMinute(14)
			old.stop()
			d.deploy("new", when, 0, narrow)
		}, "12:23 06:23", ""},
	})
}

// v0.5.0 stores the offset in its records, but does not write the field offsets.
func TestPeriodIsFoundWithoutTheListOfOffsets(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		f.when = gocron.CronJob(longCrontab("5"), false)
		old := f.replica("old", succeeds, WithSpread(10*time.Minute))
		time.Sleep(8 * time.Minute)
		old.crash()
		for _, n := range f.nodes {
			const key = "ql:h:ql:job:job"
			fields := n.Hash(key)
			if fields["offsets"] != " 83 " {
				t.Fatalf("got the offsets %q, want 83", fields["offsets"])
			}
			delete(fields, "offsets")
			n.Delete(key)
			n.SetHash(key, fields, time.Hour)
		}
		f.replica("new", succeeds, WithSpread(time.Hour))
		time.Sleep(12 * time.Minute)
		f.wantRuns(1)
	})
}

// The tick of minute 5 starts at 06:23, its replica crashes, and the next has another spread.
func TestTickKeepsItsLocalTimeAfterANewSpread(t *testing.T) {
	t.Parallel()
	for name, attempts := range map[string]int{"reported as lost": 1, "a further attempt": 2} {
		t.Run(name, func(t *testing.T) {
			withRequests(t, func(f *requestFixture) {
				period := time.Now().Truncate(time.Hour).Add(5 * time.Minute)
				f.when, f.tick = gocron.CronJob("5 0 * * *", false), period.Add(83*second)
				old := f.replica("old", hangs, WithSpread(10*time.Minute), WithAttempts(attempts))
				f.sleepUntilTick(second)
				old.crash()
				f.replica("new", fails, WithSpread(time.Hour), WithAttempts(attempts))
				f.sleepUntilTick(3 * time.Minute)
				ticks := []Tick{f.rerun()}
				f.sleepUntilTick(4 * time.Minute)
				ticks = append(ticks, f.rerun())
				f.sleepUntilTick(12 * time.Minute) // past the period's new time
				ticks = append(ticks, f.wantFate(f.tick, FateFailed).Tick)
				for _, e := range f.missed.all() {
					ticks = append(ticks, e.Tick)
				}
				for _, tick := range append(ticks, f.wantRuns(attempts+2)...) {
					if !tick.Local().Equal(period) {
						t.Errorf("got the local time %v for %+v, want %v", tick.Local(), tick, period)
					}
				}
			})
		})
	}
}

// The offset equals the interval, so each tick has the time of the next period without a spread.
func TestRerunSilencesNoLaterTick(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		offset := spec.Offset("job", 10*time.Minute)
		f.when = gocron.DurationJob(offset)
		old := f.replica("old", succeeds)
		time.Sleep(3 * time.Minute)
		f.must(old.Shutdown(context.Background()))
		f.replica("new", fails, WithSpread(10*time.Minute))
		f.tick = spec.GridFloor(time.Now().Add(4*offset), offset)
		f.sleepUntilTick(second)
		f.rerun()
		f.sleepUntilTick(offset + second)
		next := f.tick.Add(offset)
		isNext := func(e TickEvent) bool { return e.Tick.At.Equal(next) }
		if !slices.ContainsFunc(f.started.all(), isNext) {
			t.Errorf("the tick of %v did not run", next)
		}
	})
}
