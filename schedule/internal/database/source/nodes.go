package source

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
)

const (
	// recordTTL is how long a refresh or a forget record lasts. It spans several polls, and is short
	// because every replica reads all control records after each change.
	recordTTL = time.Minute
	// unlistDelay lets the last announcement or run result of a job reach the nodes first.
	unlistDelay = time.Second
	// maxMissed is how many forget records a replica keeps for nodes that are down. The other nodes
	// keep the first maxLasting of those for as long as a job stays listed, so that they survive a
	// deploy.
	maxMissed, maxLasting = 100_000, 500
)

// NewRefresh returns the record that makes all replicas load their source. Its version exceeds the
// nodes' stamps, so that it differs from the previous record even if the clock has not advanced.
func NewRefresh(now time.Time, stamp int64) jobscript.Control {
	return jobscript.Control{ControlKey: jobscript.RefreshKey, Version: max(now.UnixMicro(), stamp+1),
		Expires: now.Add(recordTTL).UnixMilli()}
}

// FirstUse returns when a replica of these nodes first had a source. If none had, it stores the
// present time, and isNew is true. It blocks until a majority has answered, or until ctx ends.
func FirstUse(ctx context.Context, access backend.Access) (_ time.Time, isNew bool) {
	for {
		nodes, errs, err := access.Store.ReadControls(ctx, jobscript.SourceKey)
		if access.ReadError("", "", errs, err) == nil {
			record, found := nodes.Newest()[jobscript.SourceKey]
			if !found { // if the write fails, the next replica only reaches back less far
				record = jobscript.Control{ControlKey: jobscript.SourceKey,
					Version: nodes.Now().UnixMicro(), By: access.Identity}
				// A repair succeeds even if pauses fill the hash.
				access.Store.RepairControls(ctx, []jobscript.Control{record})
			}
			return time.UnixMicro(record.Version), !found
		}
		if !clock.Sleep(ctx, time.Second) {
			return time.Time{}, false
		}
	}
}

// An Unlister removes the jobs of deleted rows from the nodes' list of jobs. A paused job stays
// listed through its pause record.
type Unlister struct{ deleted queue[struct{}] }

// NewUnlister returns an Unlister. It starts no goroutine.
func NewUnlister() *Unlister { return &Unlister{queue[struct{}]{added: make(signal, 1)}} }

// Add queues the name of a deleted row. It does not block.
func (u *Unlister) Add(name string) { u.deleted.add(name, struct{}{}) }

// Run writes the forget records until ctx ends. It omits the names for which inUse is true by then.
// A node that has missed a record would list the job again, so Run repeats it for that node.
func (u *Unlister) Run(
	ctx context.Context, access backend.Access, now func() time.Time, inUse func(name string) bool,
) {
	var missed []string
	var check <-chan time.Time
	for u.deleted.added.await(ctx, check) {
		names, _ := u.deleted.take()
		clock.Sleep(ctx, unlistDelay)
		if len(missed) > 0 {
			if _, errs, err := access.Store.PollControls(ctx); err == nil && !anyDown(errs) {
				names = append(names, missed...)
				missed = nil
			}
		}
		var records []jobscript.Control
		at := now()
		for _, name := range names {
			if !inUse(name) {
				records = append(records, jobscript.Control{Version: at.UnixMicro(), By: access.Identity,
					Kind: jobscript.ControlForget, Job: name,
					Expires: at.Add(recordTTL).UnixMilli()})
			}
		}
		missed = u.write(ctx, access, records, missed)
		check = nil
		if len(missed) > 0 {
			check = time.After(recordTTL / 2)
		}
	}
}

// write writes forget records, and appends their names to missed if only a minority lacks them.
func (u *Unlister) write(
	ctx context.Context, access backend.Access, records []jobscript.Control, missed []string,
) []string {
	if len(records) == 0 {
		return missed
	}
	switch errs, err := access.Store.WriteControls(ctx, records...); {
	case access.ReadError("", "", errs, err) != nil:
		for _, r := range records {
			u.Add(r.Job)
		}
		clock.Sleep(ctx, retryInterval)
	case anyDown(errs):
		var lasting []jobscript.Control
		for _, r := range records[:min(len(records), maxMissed-len(missed))] {
			missed = append(missed, r.Job)
			if len(missed) <= maxLasting {
				r.Expires += claim.MinRecordTTL.Milliseconds()
				lasting = append(lasting, r)
			}
		}
		access.Store.RepairControls(ctx, lasting)
	}
	return missed
}

// anyDown reports whether a node has failed. A joining node has no list yet.
func anyDown(errs []member.NodeErr) bool {
	return slices.ContainsFunc(errs, func(e member.NodeErr) bool {
		return !errors.Is(e.Err, member.ErrJoining)
	})
}
