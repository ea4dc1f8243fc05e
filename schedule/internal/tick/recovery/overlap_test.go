package recovery

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobcommand"
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
)

var overlapFor20m = options{overlap: true, maxRunTime: 20 * time.Minute}

func TestCanceledRunWithoutATimeoutIsReported(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("01:00").replica(options{overlap: true})
		r.claim("01:00")
		s.at("01:10")
		r.scan().want()
		r.writeControl(jobscript.ControlCancel,
			jobscript.Control{Expires: time.Now().Add(jobcommand.ControlTTL).UnixMilli()})
		s.at("01:11")
		r.scan().want("lost 01:00")
	})
}

// The catch-up run of 01:00 starts after the run of 02:00, and so is overdue later.
func TestEachOverdueRunIsReportedAtItsOwnTime(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("00:30").replica(overlapFor20m)
		s.at("02:00")
		r.claim("02:00")
		s.at("02:10")
		r.claimLate("01:00", func() {})
		r.passUntil("02:20").want()
		r.passUntil("02:21").want("lost 02:00")
		r.passUntil("02:31").want("lost 01:00")
	})
}

func TestOverdueRunThatEndsBeforeTheClaimIsNotReported(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("01:00").replica(overlapFor20m)
		g := r.claim("01:00")
		s.at("01:30")
		r.beforeClaim = func() { r.finish(g) }
		r.scan().want()
	})
}

// The replica is cut off after one round trip more in each scene: before its read, before its
// commit, or after both.
func TestOverdueRunIsReportedOnceWhereverAReplicaIsCutOff(t *testing.T) {
	t.Parallel()
	const roundTrip = 10 * time.Millisecond
	for trips := range time.Duration(3) {
		playAs(t, (trips * roundTrip).String(), func(s *scene) {
			r := s.at("01:00").replica(overlapFor20m)
			r.claim("01:00")
			s.at("01:30")
			for _, node := range s.nodes.Nodes() {
				node.Delay(roundTrip)
			}
			r.beforeClaim = func() {
				for _, node := range s.nodes.Nodes() {
					time.AfterFunc(trips*roundTrip+roundTrip*3/4, func() { node.Cut(r.client) })
				}
			}
			r.scan()
			other := s.at("01:31").replica(overlapFor20m).scan()
			other.events = append(r.events, other.events...)
			other.want("lost 01:00")
		})
	}
}
