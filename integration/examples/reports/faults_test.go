//go:build unix

package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
	"time"
)

// A fault begins while a replica has the transaction of a tick open. end is nil if nothing is left
// to repair.
type fault func(s *scene, runner *replica) (end func())

var faults = map[string]fault{
	"runner killed": func(s *scene, runner *replica) func() {
		s.kill(runner)
		return nil
	},
	"runner frozen briefly": func(s *scene, runner *replica) func() { return s.freeze(runner) },
	"runner frozen until replaced": func(s *scene, runner *replica) func() {
		thaw := s.freeze(runner)
		return func() { s.awaitUsage(); thaw() }
	},
	"Redis flushed": func(s *scene, _ *replica) func() {
		_, err := s.redis.Do(s.Context(), "FLUSHALL")
		s.check(err)
		return nil
	},
	"Redis restarted": func(s *scene, _ *replica) func() {
		s.check(s.redis.Kill())
		return func() { s.check(s.redis.Restart(false)) }
	},
	"database crashed": func(s *scene, _ *replica) func() {
		s.database.Crash()
		return func() { s.check(s.database.Start(s.Context())) }
	},
	"all replicas killed and Redis emptied": func(s *scene, _ *replica) func() {
		s.group.Kill()
		s.check(s.redis.Restart(true))
		return func() {
			for slot := range s.replicas {
				s.start(slot)
			}
		}
	},
}

// The test injects each fault once, which takes three minutes, mostly waiting. It repeats them in
// another order until the duration in QUORUMLOCK_FAULTS_FOR has passed.
func TestEachTickCommitsOnceUnderFaults(t *testing.T) {
	t.Parallel()
	span, err := time.ParseDuration(cmp.Or(os.Getenv("QUORUMLOCK_FAULTS_FOR"), "0"))
	if err != nil {
		t.Fatal("QUORUMLOCK_FAULTS_FOR:", err)
	}
	s := newScene(t)
	s.keepReminders()
	s.awaitUsage()
	const reminders = 20 // for each fault, one a second
	began, injected := time.Now(), 0
	for !t.Failed() && (injected == 0 || time.Since(began) < span) {
		for name, f := range faults {
			_, err := s.db.Exec(`INSERT INTO reminders SELECT $1::text || i, 'acme',
				(ARRAY['stays', 'goes'])[i % 2 + 1], now() + i * interval '1 s'
				FROM generate_series(1, $2::int) AS i`, fmt.Sprint("reminder:", injected, ":"), reminders)
			s.check(err)
			t.Log(time.Now().Format(time.TimeOnly), name)
			s.inject(f)
			injected++
		}
	}
	s.await("all reminders", func() bool {
		return s.count("(SELECT DISTINCT job FROM inbox) AS sent") == injected*reminders
	})
	fmt.Printf("reports: %d faults and %d reminders in %v\n",
		injected, injected*reminders, time.Since(began).Round(time.Second))
	s.judgeCommits()
}

// inject blocks a run of the usage job in its transaction, and causes a fault for some seconds. It
// returns after a later commit, usually while the job is still catching up.
func (s *scene) inject(f fault) {
	tx, err := s.db.Begin()
	s.check(err)
	defer tx.Rollback()
	_, err = tx.Exec("LOCK usage")
	s.check(err)
	s.await("a blocked run", func() bool {
		return s.count("pg_locks WHERE relation = 'usage'::regclass AND NOT granted") > 0
	})
	runs := s.lines(recording)
	end := f(s, runs[len(runs)-1].from)
	_ = tx.Rollback() // fails if the database has crashed
	time.Sleep(2*time.Second + rand.N(10*time.Second))
	if end != nil {
		end()
	}
	before := s.count("usage")
	s.await("a commit", func() bool { return s.count("usage") > before })
}

func (s *scene) freeze(r *replica) (thaw func()) {
	s.check(r.Freeze())
	return func() { s.check(r.Thaw()) }
}
