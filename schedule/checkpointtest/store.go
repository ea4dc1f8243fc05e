package checkpointtest

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

// lockWait is how long Advance waits for another transaction of its job, as in sqlcheckpoint.
const lockWait = time.Second

var (
	errMoved  = errors.New("checkpointtest: another transaction has moved the checkpoint")
	errLocked = errors.New("checkpointtest: another transaction has locked the checkpoint")
	errNoTx   = errors.New("checkpointtest: OnCommit needs the context of an open transaction;" +
		" give the job WithExactlyOnce, and pass a checkpointtest.Store to WithCheckpoints")
)

// A Store keeps checkpoints in memory. The zero value is empty. It is safe for concurrent use.
type Store struct {
	commit sync.Mutex // held while a transaction commits and its effects run

	mu      sync.Mutex // guards the fields below, and the checkpoints of the rows
	rows    map[string]*row
	failure error
}

type row struct {
	checkpoint schedule.Checkpoint
	lock       chan struct{} // full while a transaction is open
}

// New returns an empty Store.
func New() *Store { return &Store{} }

// Fail simulates an outage of the database: until Fail(nil), Load and Advance return err, and no
// open transaction commits.
func (s *Store) Fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failure = err
}

// Get returns the committed checkpoint of a job, and whether the job has one.
func (s *Store) Get(job string) (schedule.Checkpoint, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.rows[job]; r != nil {
		return r.checkpoint, true
	}
	return schedule.Checkpoint{}, false
}

// Set stores the checkpoint of a job, as an operator does for a backfill. If that changes the
// checkpoint, an open transaction of the job fails.
func (s *Store) Set(job string, c schedule.Checkpoint) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.findOrCreate(job, c).checkpoint = stored(c)
}

// findOrCreate returns the row of a job. The caller holds s.mu.
func (s *Store) findOrCreate(job string, initial schedule.Checkpoint) *row {
	if s.rows == nil {
		s.rows = map[string]*row{}
	}
	if s.rows[job] == nil {
		s.rows[job] = &row{checkpoint: stored(initial), lock: make(chan struct{}, 1)}
	}
	return s.rows[job]
}

// stored returns c as a database returns it. Such values can be compared with ==.
func stored(c schedule.Checkpoint) schedule.Checkpoint {
	return schedule.Checkpoint{
		Done: c.Done.Truncate(time.Millisecond).UTC(), Next: c.Next.Truncate(time.Millisecond).UTC(),
	}
}

// Load implements schedule.CheckpointStore. It does not wait for open transactions.
func (s *Store) Load(
	ctx context.Context, initial map[string]schedule.Checkpoint,
) (map[string]schedule.Checkpoint, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := cmp.Or(ctx.Err(), s.failure); err != nil {
		return nil, err
	}
	found := make(map[string]schedule.Checkpoint, len(initial))
	for job, c := range initial {
		found[job] = s.findOrCreate(job, c).checkpoint
	}
	return found, nil
}

// Advance implements schedule.CheckpointStore. It waits at most 1 s for another transaction of the
// job. The end of ctx rolls the transaction back, even if work has not returned.
func (s *Store) Advance(
	ctx context.Context, job string, from, to schedule.Checkpoint, work func(context.Context) error,
) error {
	r, err := s.swap(ctx, job, from, from)
	if err != nil {
		return err
	}
	select {
	case r.lock <- struct{}{}:
	case <-time.After(lockWait):
		return errLocked
	case <-ctx.Done():
		return ctx.Err()
	}
	unlock := sync.OnceFunc(func() { <-r.lock })
	defer unlock()
	defer context.AfterFunc(ctx, unlock)()
	if _, err := s.swap(ctx, job, from, from); err != nil {
		return err
	}
	tx := &transaction{}
	defer tx.end()
	if err := work(context.WithValue(ctx, txKey{}, tx)); err != nil {
		return err
	}
	s.commit.Lock()
	defer s.commit.Unlock()
	if _, err := s.swap(ctx, job, from, to); err != nil {
		return err
	}
	for _, effect := range tx.end() {
		effect()
	}
	return nil
}

// swap replaces a job's checkpoint if it equals from, and returns the job's row.
func (s *Store) swap(ctx context.Context, job string, from, to schedule.Checkpoint) (*row, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := cmp.Or(ctx.Err(), s.failure); err != nil {
		return nil, err
	}
	r := s.rows[job]
	if r == nil || r.checkpoint != stored(from) {
		return nil, errMoved
	}
	r.checkpoint = stored(to)
	return r, nil
}

type txKey struct{}

// A transaction collects the effects of one call of a job.
type transaction struct {
	mu      sync.Mutex
	effects []func()
	ended   bool
}

// end refuses further effects, and returns the collected ones.
func (tx *transaction) end() []func() {
	tx.mu.Lock()
	defer tx.mu.Unlock()
	tx.ended = true
	return tx.effects
}

// OnCommit takes the place of a write to the transaction of the tick that got ctx: effect is called
// only if that transaction commits. A Store calls effects one at a time, in the order of the
// commits, so an effect must not block. OnCommit fails if ctx has no open transaction of a Store.
func OnCommit(ctx context.Context, effect func()) error {
	tx, ok := ctx.Value(txKey{}).(*transaction)
	if !ok {
		return errNoTx
	}
	tx.mu.Lock()
	defer tx.mu.Unlock()
	if tx.ended {
		return errNoTx
	}
	tx.effects = append(tx.effects, effect)
	return nil
}
