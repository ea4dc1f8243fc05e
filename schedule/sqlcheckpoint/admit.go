package sqlcheckpoint

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/database/once"
)

// spareWait is how long the pool may take to show that it has connections to spare.
const spareWait = time.Second

// admit waits until a transaction may begin, or ctx ends. Call leave once after its end.
//
// The gate keeps jobs from holding all connections while each waits for a second one. Two kinds of
// transactions cannot cause that, and need not wait for long ticks: one that runs no job, and an
// operator's run that still leaves a connection free.
func (s *Store) admit(ctx context.Context) (leave func(), err error) {
	purpose := once.PurposeOf(ctx)
	switch {
	case s.dialect == SQLite: // it has only one writer
	case purpose == once.ForMove:
		return func() {}, nil
	case purpose == once.ForRequest && s.enterAboveLimit(ctx):
		return s.gate.leave, nil
	}
	return s.gate.leave, s.gate.enter(ctx)
}

// enterAboveLimit enters a full gate if the pool has two free connections. It finds out by taking
// them, because sql.DB's statistics omit what the service has taken from a pool of pgx.
func (s *Store) enterAboveLimit(ctx context.Context) bool {
	const needed = 2
	if s.db.Stats().MaxOpenConnections < s.MaxTransactions()+needed || !s.gate.exceed() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, spareWait)
	defer cancel()
	for range needed {
		conn, err := s.db.Conn(ctx)
		if err != nil {
			s.gate.leave()
			return false
		}
		defer conn.Close()
	}
	return true
}
