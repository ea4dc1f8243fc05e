package runs

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

// A Tick is what package schedule documents as its Tick.
type Tick struct {
	Job                   string
	At                    time.Time
	Attempt               int
	Token                 uint64
	Missed, Manual, Rerun bool
	OneTime               bool // the job's schedule is gocron.OneTimeJob

	Local  spec.Local    // the zone and the spread of the job
	Offset ledger.Offset // of the tick's record
}

// TickKey is the key of a run's tick in its context.
type TickKey struct{}

// An Event is what package schedule documents as its TickEvent.
type Event struct {
	Tick              Tick
	Votes             int
	Claim, Late, Took time.Duration
	Err               error
	Earlier, Retries  int
}

// An Observer receives the events of ticks. Its methods are called concurrently.
type Observer interface {
	Started(Event)
	Ended(Event)
	Skipped(Event)

	// WantsMissed reports whether Missed takes the place of a warning in the log.
	WantsMissed() bool
	// Missed may block.
	Missed(Event)
}
