package redlock_test

import (
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// All invalid options are reported together, so that the caller can fix them in one pass.
func TestAllInvalidOptionsAreReportedTogether(t *testing.T) {
	t.Parallel()
	const invalid = `redlock: lock "k": invalid: `
	const useAJob = "; no lock outlasts its process by more than its TTL, so to run work once in" +
		" each period, use a scheduled job"
	for _, c := range []struct {
		name string
		opts []redlock.LockOption
		want []string
	}{
		{"no TTL, and MinHold above MaxTTL", []redlock.LockOption{
			redlock.WithTTL(0), redlock.WithMinHold(time.Hour)},
			[]string{"WithTTL(0s): must be positive",
				"WithMinHold(1h0m0s): above Config.MaxTTL, 1m0s" + useAJob}},
		{"only MinHold, which no TTL would allow", []redlock.LockOption{redlock.WithMinHold(time.Hour)},
			[]string{"WithMinHold(1h0m0s): above Config.MaxTTL, 1m0s" + useAJob}},
		{"a TTL that is too long, and MinHold above MaxHold", []redlock.LockOption{
			redlock.WithTTL(time.Hour), redlock.WithMinHold(30 * time.Second),
			redlock.WithMaxHold(20 * time.Second)},
			[]string{"WithTTL(1h0m0s): above Config.MaxTTL, 1m0s;" +
				" a lock renews itself, so use WithMaxHold to limit long work" + useAJob,
				"WithMinHold(30s): above WithMaxHold, 20s"}},
		{"no TTL, and a MaxHold that leaves nothing", []redlock.LockOption{
			redlock.WithTTL(-1), redlock.WithMaxHold(time.Millisecond)},
			[]string{"WithTTL(-1ns): must be positive", "WithMaxHold(1ms): leaves no validity after " +
				"the drift allowance of 2.16ms"}},
		{"nil, and others", []redlock.LockOption{
			nil, redlock.WithMinHold(-1), redlock.WithTTL(0)},
			[]string{"a LockOption is nil", "WithMinHold(-1ns): must be positive",
				"WithTTL(0s): must be positive"}},
		{"no TTL, and a MinHold that a valid TTL would allow", []redlock.LockOption{
			redlock.WithTTL(0), redlock.WithMinHold(30 * time.Second)},
			[]string{"WithTTL(0s): must be positive"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				err := f.TryLock(f.User(redlock.Config{MaxTTL: time.Minute}), "k", c.opts...)
				f.WantErr(err, redlock.ErrInvalid)
				wantText(t, err, invalid+strings.Join(c.want, "\n"+invalid))
			})
		})
	}
}

func TestAMaxWaitWithoutAUnitWarnsOnce(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		var logs fixture.LogBuffer
		u := f.User(redlock.Config{Logger: logs.Logger()})
		f.Use(u, "k", redlock.WithMaxWait(time.Millisecond), redlock.WithMinHold(time.Millisecond))
		for _, name := range []string{"a", "b"} {
			f.Use(u, name, redlock.WithMaxWait(2))
		}
		got := logs.String()
		if strings.Count(got, "\n") != 1 || !strings.Contains(got, "option=WithMaxWait value=2ns") {
			f.Errorf("logged %q, want one warning", got)
		}
	})
}
