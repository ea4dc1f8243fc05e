package schedule

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/long"
)

// A story is what happens to a database with one replica, which has started at minute 0.
type story struct {
	name    string
	play    func(*database)
	runs    string // the ticks of "job" that run, in order, as in "02:00 05:00 (caught up)"
	reports string // see fleet.reports; then database.warnings
}

// playAll plays each story. A later replica must then find nothing more to run or to report.
func playAll(t *testing.T, stories []story) {
	t.Parallel()
	for _, s := range stories {
		t.Run(s.name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				d := newDatabase(f)
				d.start(WithConcurrency(1))
				s.play(d)
				d.sleepUntil(25 * time.Minute)
				d.start()
				d.sleepUntil(27 * time.Minute)
				var runs []string
				for _, run := range f.record.Runs("job") {
					text := run.At.Format("04:05")
					if run.Missed {
						text += " (caught up)"
					}
					runs = append(runs, text)
				}
				got := strings.Join(runs, " ")
				reports := strings.Join(append(f.reports(), d.warnings()...), ", ")
				if got != s.runs || reports != s.reports {
					t.Errorf("got the runs %q and the reports %q, want %q and %q", got, reports, s.runs,
						s.reports)
				}
			})
		})
	}
}

// warnings returns the first tick, last tick and number of ticks of each warning of removed ticks.
func (d *database) warnings() (all []string) {
	attributes := regexp.MustCompile(`first=\S+T00:(\S{5})\S+ last=\S+T00:(\S{5})\S+ ticks=(\d+)`)
	for _, line := range d.log.lines("former_schedule=") {
		found := attributes.FindStringSubmatch(line)
		all = append(all, fmt.Sprintf("warning of %s from %s to %s", found[3], found[1], found[2]))
	}
	return all
}

func (d *database) atMinute(n float64) { d.sleepUntil(time.Duration(n * float64(time.Minute))) }

// publish calls Refresh, and waits for the loads.
func (d *database) publish() {
	d.must(Refresh(context.Background(), d.operator))
	time.Sleep(5 * second)
}

// remind makes the row "job" a reminder.
func (d *database) remind(minute time.Duration, opts ...JobOption) {
	d.set("", opts...)
	d.change(func(j *Job) {
		j.When = gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(d.at(minute * time.Minute)))
	})
}

// fillSlot adds a row that has the slot from minute 1 to 11.
func (d *database) fillSlot() {
	d.put(Job{Name: "long", When: gocron.CronJob("1 0 * * *", false),
		Run: (&replica{fleet: d.fleet}).recordingRun(10 * time.Minute)})
}

func TestEditKeepsTheTicksThatBothSchedulesHave(t *testing.T) {
	late, short := WithCatchUp(5, time.Hour), WithGrace(30*second)
	// whileDown edits the row after its tick of minute 5, which no replica was up for.
	whileDown := func(before, edit func(*database)) func(*database) {
		return func(d *database) {
			d.set("5 0 * * 1-6", late)
			d.publish()
			before(d)
			d.publish()
			d.stop(d.replicas)
			d.atMinute(8)
			edit(d)
			d.start()
		}
	}
	nothing, everyDay := func(*database) {}, func(d *database) { d.set("4,5 0 * * *", late) }
	playAll(t, []story{
		{"a later stop, found by the tick", func(d *database) {
			d.set("2,5 0 * * *", WithStopAt(d.at(time.Hour)))
			d.publish()
			d.atMinute(4)
			d.change(func(j *Job) { j.Options = []JobOption{WithStopAt(d.at(2 * time.Hour))} })
		}, "02:00 05:00", ""},
		{"two edits while the tick waits for a slot", func(d *database) {
			d.fillSlot()
			d.set("5 0 * * 1-6")
			d.publish()
			d.atMinute(6)
			d.set("5 0 * * 1-6 ")
			d.publish()
			d.set("3,5 0 * * *")
			d.publish()
		}, "05:00", ""},
		{"a space while the source is down", func(d *database) {
			d.set("5 0 * * *", short)
			d.publish()
			d.fail(databaseDown)
			d.atMinute(8)
			d.set("5 0 * * * ", short)
			d.fail(nil)
		}, "", "5 missed"},
		{"a row without Since gets no tick from before it had that time", func(d *database) {
			d.atMinute(6)
			for _, crontab := range []string{"5 0 * * *", "5 0,1 * * *"} {
				d.set(crontab)
				d.change(func(j *Job) { j.Since = time.Time{} })
				d.publish()
			}
		}, "", ""},
		{"while no replica is up", whileDown(nothing, everyDay), "05:00 (caught up)", ""},
		{"a deletion drops the tick", whileDown((*database).delete, everyDay), "", ""},
		{"a deletion while no replica was up drops the tick", whileDown(nothing, func(d *database) {
			d.delete()
			d.start()
			everyDay(d)
			d.publish()
		}), "", ""},
		{"a tick from before the former Since does not run", whileDown(func(d *database) {
			d.change(func(j *Job) { j.Since = d.at(time.Hour) })
		}, everyDay), "", ""},
		{"an edit that suspends the row drops the tick", whileDown(nothing, func(d *database) {
			everyDay(d)
			d.change(func(j *Job) { j.Since = d.at(15 * time.Minute) })
		}), "", ""},
		{"a job of Add gets a later stop", func(d *database) {
			old := d.deploy("old", gocron.CronJob("5,7 0 * * *", false), 0, WithStopAt(d.at(6*time.Minute)))
			d.atMinute(1)
			old.stop()
			d.atMinute(8)
			d.deploy("new", gocron.CronJob("5,7 0 * * *", false), 0, WithStopAt(d.at(time.Hour)))
		}, "", "5 missed"},
	})
}

func TestEditReportsTheMissedTicksThatItRemoves(t *testing.T) {
	late := WithCatchUp(5, time.Hour)
	type step = func(*database)
	play := func(steps ...step) step {
		return func(d *database) {
			for _, do := range steps {
				do(d)
			}
		}
	}
	at := func(minute float64) step { return func(d *database) { d.atMinute(minute) } }
	set := func(crontab string) step { return func(d *database) { d.set(crontab, late) } }
	setSince := func(d *database, since time.Time) { d.change(func(j *Job) { j.Since = since }) }
	noSince := func(d *database) { setSince(d, time.Time{}) }
	oldSince := func(d *database) { setSince(d, d.at(0)) }
	remind := func(after time.Duration) step {
		return func(d *database) {
			d.set("", late)
			when := gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(d.at(after)))
			d.change(func(j *Job) { j.When = when })
		}
	}
	everySecond := func(d *database) {
		d.set("", late)
		d.change(func(j *Job) { j.When = gocron.CronJob("* 4-6 0 * * *", true) })
	}
	publish := (*database).publish
	stop := func(d *database) { d.stop(d.replicas) }
	start := func(d *database) { d.start() }
	cut := func(d *database) { d.replicas[0].cut() }
	heal := func(d *database) { d.replicas[0].heal() }
	load := func(d *database) { d.must(d.replicas[0].rows.Load(context.Background())) }
	breakSource := func(d *database) { d.fail(databaseDown) }
	fixSource := func(d *database) { d.fail(nil) }
	// The row runs at minute 2. It is moved at minute 7, so minute 8 is never due.
	begin := play(set("2,4,6,8 0 * * *"), publish, at(3))
	move := play(at(7), set("20 0 * * *"))
	const runs, warning = "02:00 20:00", "warning of 2 from 04:00 to 06:00"
	bounded := func(bound func(time.Time) JobOption) step { // just after the time of a tick
		return func(d *database) { d.set("4,6 0 * * *", late, bound(d.at(4*time.Minute+second/3))) }
	}
	cancel := play(remind(4*time.Minute), publish, at(3), (*database).delete)
	playAll(t, []story{
		{"no replica is up", play(begin, stop, move, at(9), start), runs, warning},
		{"no replica is up for two edits",
			play(begin, stop, set("19 0 * * *"), move, at(9), start), runs, warning},
		{"the source is down", play(begin, breakSource, move, at(9), fixSource), runs, warning},
		{"the nodes are down", play(begin, cut, move, noSince, at(9), heal),
			runs, "6 missed with 1 earlier"},
		{"the nodes are down for two edits",
			play(begin, cut, at(5), set("19 0 * * *"), move, load, at(9), heal, at(10), load),
			runs, "4 missed"},
		{"the row is invalid in between",
			play(begin, cut, at(5), set("61 * * * *"), move, load, at(9), heal, at(10), load),
			runs, "4 missed"},
		{"the ticks wait for a slot", play((*database).fillSlot, begin, move, publish),
			"20:00", "6 missed with 2 earlier"},
		{"a tick waits for Resume", func(d *database) {
			play(set("10 0 * * *"), publish, at(5), (*database).holdBackTick, set("20 0 * * *"))(d)
			d.must(Resume(context.Background(), d.operator, "job"))
		}, "20:00", "10 missed"},
		{"the nodes list the tick as waiting", func(d *database) {
			d.set("10 0 * * *", late, WithGrace(30*second))
			play(publish, at(5), (*database).holdBackTick, stop, set("20 0 * * *"))(d)
			d.must(Resume(context.Background(), d.operator, "job"))
			d.start()
		}, "20:00", "10 missed"},
		{"the nodes restart", func(d *database) {
			play(begin, cut, move, at(9))(d)
			d.powerCut(second, 0)
			heal(d)
		}, runs, warning},
		{"a shared tick is still caught up",
			play(everySecond, publish, stop, at(8), set("4 0 * * *"), start),
			"04:00 (caught up)", "warning of 179 from 04:01 to 06:59"},
		{"a reminder", play(remind(4*time.Minute), publish, stop, move, start), "20:00",
			"warning of 1 from 04:00 to 04:00"},
		{"a reminder that is moved just before its time gets no warning", func(d *database) {
			play(remind(4*time.Minute+700*time.Millisecond), publish)(d)
			d.sleepUntil(4*time.Minute + 300*time.Millisecond)
			play(set("20 0 * * *"), publish)(d)
		}, "20:00", ""},
		{"a paused tick is not reported after a second pause and edit", func(d *database) {
			play(set("4 0 * * *"), publish, at(2))(d)
			d.must(Pause(context.Background(), d.operator, "job", "first"))
			play(at(3), cut, at(6), set("19 0 * * *"), at(8), heal, at(11))(d)
			d.must(Resume(context.Background(), d.operator, "job"))
			d.atMinute(13)
			d.must(Pause(context.Background(), d.operator, "job", "second"))
			play(set("20 0 * * *"), publish, at(16))(d)
			d.must(Resume(context.Background(), d.operator, "job"))
		}, "20:00", ""},
		{"a canceled reminder is not reported",
			play(cancel, publish, stop, move, start), "20:00", ""},
		{"a reminder whose own tick found it canceled is not reported",
			play(cancel, at(5), stop, move, start), "20:00", ""},
		{"a reminder that ran is not reported",
			play(remind(2*time.Minute+second/2), publish, at(3), stop, move, start), runs, ""},
		{"a time just before the start is not reported",
			play(bounded(WithStartAt), publish, move, publish), "06:00 20:00", ""},
		{"a time just before the start is not inherited by a replica that had the schedule",
			play(bounded(WithStartAt), publish, at(7), set("4,20 0 * * *"), publish, at(21),
				(*database).delete), "06:00 20:00", ""},
		{"a tick just before the stop is reported",
			play(bounded(WithStopAt), publish, at(3), cut, at(4.2), set("20 0 * * *"), load, at(9), heal),
			"20:00", "4 missed"},
		{"ticks that ran are not reported", play(begin, move), "02:00 04:00 06:00 20:00", ""},
		{"without Since there is no warning",
			play(begin, stop, move, noSince, at(9), start), runs, ""},
		{"with the old Since there is no warning",
			play(begin, stop, move, oldSince, at(9), start), runs, ""},
		{"after a deletion there is no warning",
			play(begin, (*database).delete, publish, stop, move, start), runs, ""},
	})
}

// The nodes keep only the newest records. Those of paused ticks count, even if an edit has removed
// the ticks.
func TestRemovedPausedTicksHideNoWaitingTick(t *testing.T) {
	withFleet(t, func(f *fleet) {
		late := WithCatchUp(1, 24*time.Hour)
		d := newDatabase(f)
		d.start()
		d.atMinute(9.3)
		d.set("* * * * *", late)
		d.publish()
		d.fail(databaseDown)
		d.atMinute(10.9)
		d.must(Pause(context.Background(), d.operator, "job", ""))
		d.fail(nil)
		d.atMinute(11.7)
		d.replicas[0].cut()
		d.atMinute(141.7)
		d.set("10 0 * * *", late)
		d.atMinute(144)
		d.replicas[0].heal()
		d.atMinute(150)
		d.must(Resume(context.Background(), d.operator, "job"))
		d.atMinute(155)
		f.wantReports("10 missed")
	})
}

// The replica cannot reach the nodes from minute 5.7 to 144, but reads its row. The ticks of
// minutes 6 to 10 are missed before a pause. They must be reported before the records of the paused
// ticks push them out, also if a much newer tick waits for its catch-up run.
func TestPausedTicksHideNoOlderRemovedTick(t *testing.T) {
	t.Parallel()
	long.Test(t)
	for name, edited := range map[string]string{
		"the edit keeps no past tick":      "0 9 * * *",
		"the edit keeps the tick of 02:15": "15 2 * * *",
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				late := WithCatchUp(1, 24*time.Hour)
				d := newDatabase(f)
				d.start()
				d.atMinute(3.3)
				d.set("* * * * *", late)
				d.publish()
				d.atMinute(5.7)
				d.replicas[0].cut()
				d.atMinute(10.9)
				d.must(Pause(context.Background(), d.operator, "job", ""))
				d.atMinute(130.5)
				d.must(Resume(context.Background(), d.operator, "job"))
				d.atMinute(141.7)
				d.set(edited, late)
				d.atMinute(144)
				d.replicas[0].heal()
				d.atMinute(155)
				// Minutes 4 to 10 and 131 to 141 were due, and not paused.
				runs := len(f.record.Runs("job"))
				if got := runs + f.countReported(); got != 18 {
					t.Errorf("got %d runs and the reports %q, which cover %d ticks, want 18", runs,
						f.reports(), got)
				}
			})
		})
	}
}

// A replica runs the newest tick as soon as it starts, so that run does not show that the older
// ticks were reported.
func TestLaterRunHidesNoMissedTick(t *testing.T) {
	playAll(t, []story{{"all nodes restart before the report", func(d *database) {
		d.set("2,8 0 * * *")
		d.publish()
		d.stop(d.replicas)
		d.atMinute(7)
		d.change(func(j *Job) { j.Since = d.at(7 * time.Minute) }) // keeps this replica from reporting
		d.start()
		d.atMinute(9)
		d.stop(d.replicas)
		d.change(func(j *Job) { j.Since = d.at(time.Minute) })
		d.powerCut(second, 0)
	}, "08:00", "2 lost"}})
}

func TestRowWithoutEvidenceIsRunOrReported(t *testing.T) {
	late, trust := WithCatchUp(5, time.Hour), WithCatchUpAfterRestart()
	const replaced, kept = true, false // the replica
	// inOutage creates a reminder that is due while the nodes are down.
	inOutage := func(empty int, newReplica bool, opts ...JobOption) func(*database) {
		return func(d *database) {
			d.atMinute(4)
			d.remind(5, opts...)
			if newReplica {
				d.stop(d.replicas)
			}
			d.powerCut(2*time.Minute, empty)
			d.atMinute(7)
			d.publish()
		}
	}
	finished := func(empty int) func(*database) {
		return func(d *database) {
			d.remind(2, late, trust)
			d.publish()
			d.atMinute(4)
			d.powerCut(time.Minute, empty)
		}
	}
	waiting := func(opts ...JobOption) func(*database) {
		return func(d *database) {
			d.set("2,3 0 * * *", append(opts, WithGrace(second))...)
			d.fillSlot()
			d.stop(d.replicas)
			d.atMinute(5)
			d.edit(func() { j := d.rows["long"]; j.Since = d.at(0); d.rows["long"] = j })
			r := d.start(WithConcurrency(1))
			d.atMinute(6)
			d.edit(func() { delete(d.rows, "long") })
			r.crash()
			d.powerCut(second, 0)
		}
	}
	playAll(t, []story{
		{"the row's options allow a run on the same replica", inOutage(0, kept, late, trust),
			"05:00 (caught up)", ""},
		{"the row's options allow a run on a new replica", inOutage(0, replaced, late, trust),
			"05:00 (caught up)", ""},
		{"the row's options allow no run", inOutage(0, replaced, late), "", "5 lost"},
		{"one node has kept its data", inOutage(2, replaced, late, trust), "", "5 lost"},
		{"only the replica knows that the row is new", inOutage(3, kept, late, trust),
			"", "5 lost"},
		{"a finished reminder, with data", finished(0), "02:00", ""},
		{"a finished reminder, without data", finished(3), "02:00", ""},
		{"the waiting ticks of a late row run", waiting(late, trust),
			"02:00 (caught up) 03:00 (caught up)", ""},
		{"the waiting ticks of a late row are reported", waiting(late),
			"", "3 lost with 1 earlier"},
	})
}

func TestOldTickNeverCallsAMovedReminder(t *testing.T) {
	retry := WithRetry(1, 10*time.Minute)
	// first makes the row's run take some time and fail, and waits until minute 3.
	first := func(d *database, takes time.Duration) {
		d.change(func(j *Job) {
			j.Run = func(ctx context.Context, tick Tick) error {
				_ = (&replica{fleet: d.fleet}).recordingRun(takes)(ctx, tick)
				return errDatabase
			}
		})
		d.publish()
		d.atMinute(3)
	}
	playAll(t, []story{
		{"the retry finds the move", func(d *database) {
			d.remind(2, retry, WithAttempts(2))
			first(d, 0)
			d.remind(20, retry, WithAttempts(2))
		}, "02:00 20:00", ""},
		{"the move ends the backoff", func(d *database) {
			d.remind(2, retry)
			first(d, 0)
			d.remind(4, retry)
			d.publish()
		}, "02:00 04:00", ""},
		{"a recurring row keeps the retry", func(d *database) {
			d.set("2 0 * * *", retry)
			first(d, 0)
			d.set("50 0 * * *", retry)
			d.publish()
		}, "02:00 02:00", ""},
		{"an interrupted run gets no attempt", func(d *database) {
			d.remind(2, WithAttempts(2))
			first(d, time.Hour)
			d.replicas[0].crash()
			d.remind(20, WithAttempts(2))
			d.start()
		}, "02:00 20:00", "2 lost"},
		{"the new time waits for the run", func(d *database) {
			d.remind(2, WithGrace(time.Minute))
			first(d, 5*time.Minute)
			d.remind(3, WithGrace(time.Minute))
			d.start()
		}, "02:00 03:00", ""},
	})
}
