package schedule

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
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
		f.tick = spec.LastOnGrid(time.Now().Add(4*offset), offset)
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

// The tick of minute 5 is at 06:23 with the narrow spread, and at 16:23 with the wide one.
func TestPeriodRunsOnceWhateverItsOffset(t *testing.T) {
	none, narrow, wide := WithTags("none"), WithSpread(10*time.Minute), WithSpread(time.Hour)
	var stories []story
	for _, c := range []struct {
		name     string
		from, to JobOption
		minute   float64
		runs     string
	}{
		{"added after the run", none, wide, 8, "05:00"},
		{"added just before the new time", none, narrow, 6.38, "05:00"},
		{"widened after the run", narrow, wide, 8, "06:23"},
		{"narrowed between the times", wide, narrow, 8, "06:23"},
		{"removed between the times", wide, none, 8, "05:00"},
		{"narrowed before both times", wide, narrow, 3, "06:23"},
		{"narrowed after the run", wide, narrow, 18, "16:23"},
	} {
		stories = append(stories, story{"a row's spread is " + c.name, func(d *database) {
			d.set("5 0 * * *", c.from, WithGrace(30*second))
			d.publish()
			d.atMinute(c.minute)
			d.set("5 0 * * *", c.to, WithGrace(30*second))
			d.publish()
		}, c.runs, ""}, story{"beside an old replica, a spread is " + c.name, func(d *database) {
			d.deploy("old", gocron.CronJob("5 0 * * *", false), 0, c.from)
			d.atMinute(c.minute)
			d.deploy("new", gocron.CronJob("5 0 * * *", false), 0, c.to)
		}, c.runs, ""})
	}
	playAll(t, append(stories, story{"the offset grows by two intervals", func(d *database) {
		d.set("*/5 0 * * *", narrow)
		d.publish()
		d.atMinute(7)
		d.set("*/5 0 * * *", wide)
		d.publish()
	}, "01:23 06:23 21:23 26:23", ""},
		story{"one node has only the result, and one loses its data", func(d *database) {
			d.set("5 0 * * *")
			d.publish()
			d.atMinute(4.9)
			d.nodes.Node(2).Stop()
			d.nodes.Node(2).StartEmpty() // it does not vote yet, so it gets no commit
			d.atMinute(6)
			d.nodes.Node(0).Stop()
			d.nodes.Node(0).StartEmpty()
			d.atMinute(8)
			d.set("5 0 * * *", wide)
			d.publish()
		}, "05:00", ""}))
}

// The tick of minute 5 runs, and then a spread moves it to 16:23.
func TestPeriodWithoutEvidenceIsReported(t *testing.T) {
	const lost = "16m23s lost"
	late := WithCatchUp(5, time.Hour)
	play := func(steps ...func(*database)) func(*database) {
		return func(d *database) {
			d.set("5 0 * * *", late)
			d.publish()
			for i, step := range steps {
				d.atMinute(float64(4 + 2*i))
				step(d)
			}
		}
	}
	spread := func(d *database) {
		d.set("5 0 * * *", late, WithSpread(time.Hour))
		d.publish()
	}
	wipe := func(d *database) {
		for i := range 3 {
			d.nodes.Node(i).Stop()
			d.nodes.Node(i).StartEmpty()
		}
	}
	stop, start := func(d *database) { d.stop(d.replicas) }, func(d *database) { d.start() }
	wait := func(*database) {}
	playAll(t, []story{
		{"the data is lost before the edit", play(wait, wipe, spread), "05:00", lost},
		{"only the replica knows the old offset", play(wait, spread, wipe), "05:00", lost},
		{"only the nodes know the old offset", play(wait, wipe, stop, spread, start),
			"05:00", lost},
		{"no replica is up at the new time", play(wait, wipe, spread, stop), "05:00", lost},
		{"the old offset is replaced before its tick is due", func(d *database) {
			play()(d)
			spread(d)
			d.atMinute(8)
			wipe(d)
		}, "16:23", ""},
	})
}
