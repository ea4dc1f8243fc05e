package wrapper_test

import (
	"os"
	"os/exec"
	"runtime"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/missing"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

// onMachinesIn runs a test in one process for each zone, because a process reads TZ only once.
func onMachinesIn(t *testing.T, zones []string, test func(f *fleet, zone string)) {
	if runtime.GOOS == "windows" {
		missing.Skip(t, "Windows ignores TZ")
	}
	if os.Getenv("QUORUMLOCK_IN_ZONE") != "" {
		withFleet(t, func(f *fleet) { test(f, os.Getenv("TZ")) })
		return
	}
	t.Parallel()
	for _, zone := range zones {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), "QUORUMLOCK_IN_ZONE=1", "TZ="+zone)
		if output, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", zone, err, output)
		}
	}
}

// Virtual time begins in January, when London's clocks show UTC.
func TestOutsideUTCASchedulerNeedsALocation(t *testing.T) {
	zones := []string{"Europe/Berlin", "Europe/London", "Asia/Tokyo"}
	onMachinesIn(t, zones, func(f *fleet, zone string) {
		locker := f.program("a").Locker
		_, err := locker.NewScheduler()
		f.wantRemedy(err, "gocron.WithLocation(time.UTC)")
		f.wantRemedy(err, "gocron.WithLocation(time.Local)")
		f.wantRemedy(err, `time.LoadLocation("`+zone+`")`)
		for _, location := range []*time.Location{time.UTC, time.Local, loadZone(f.T, zone)} {
			s, err := locker.NewScheduler(gocron.WithLocation(location))
			f.Must(err)
			f.Must(s.Shutdown())
		}
	})
}

func TestInUTCASchedulerNeedsNoLocation(t *testing.T) {
	onMachinesIn(t, []string{"", "Etc/UTC", "Atlantic/Reykjavik"}, func(f *fleet, _ string) {
		s, err := f.program("a").Locker.NewScheduler()
		f.Must(err)
		f.Must(s.Shutdown())
	})
}

var literalInVariable = func() {}

func literalOf[T any]() func(T) { return func(T) {} }

func TestARecurringFunctionLiteralNeedsAName(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		old := p.add(lockertest.EveryMinute(), 0)
		daily := gocron.DailyJob(1, gocron.NewAtTimes(gocron.NewAtTime(9, 0, 0)))
		tasks := []gocron.Task{emptyTask(), gocron.NewTask(literalInVariable),
			gocron.NewTask(literalOf[int](), 1)}
		for _, task := range tasks {
			local, err := p.NewJob(daily, task, gocron.WithDisabledDistributedJobLocker(true))
			f.Must(err)
			remedy := `gocron.WithName("` + local.Name() + `")`
			for _, when := range []gocron.JobDefinition{
				gocron.DurationJob(10 * time.Second), lockertest.EveryHour(), daily} {
				_, err = p.NewJob(when, task)
				f.wantRemedy(err, remedy)
				_, err = p.Update(old.ID(), when, task)
				f.wantRemedy(err, remedy)
			}
		}
		if got := p.log.Lines("job refused"); len(got) != len(tasks) {
			t.Errorf("got %q, want one line for each of the %d tasks", got, len(tasks))
		}
		if got := len(p.Jobs()); got != 1+len(tasks) {
			t.Errorf("got %d jobs, want only the old one and the %d local ones", got, len(tasks))
		}
		f.UntilMinute(1.5)
		f.WantRunsAfter(0, time.Minute)
	})
}

// func1 has a name of its own, although it looks like that of a literal.
func func1() {}

func generic[T any]() {}

func TestAFunctionWithANameOfItsOwnNeedsNoOther(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		for _, function := range []any{launch, func1, generic[int], p.work} {
			_, err := p.NewJob(lockertest.EveryHour(), gocron.NewTask(function))
			f.Must(err)
		}
		p.wantNoWarning()
	})
}

func TestAOneTimeLiteralOnlyGetsAWarning(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.program("a")
		_, err := p.NewJob(immediately(), emptyTask())
		f.Must(err)
		p.wantNoWarning()
		_, err = p.NewJob(f.oneTimeAt(time.Hour+1234567), emptyTask())
		f.Must(err)
		p.wantOnly("WARN", "name can change with each build")
	})
}
