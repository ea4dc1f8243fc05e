package source

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/schedule/internal/claim"
)

const (
	// recordTTL is how long a refresh or a forget record lasts. It spans several polls, and is short
	// because every replica reads all control records after each change.
	recordTTL = time.Minute
	// unlistDelay lets the last announcement or run result of a job reach the nodes first.
	unlistDelay = time.Second
)

// NewRefresh returns the record that makes all replicas load their source. Its version exceeds the
// nodes' stamps, so that it differs from the previous record even if the clock has not advanced.
func NewRefresh(now time.Time, stamp int64) script.Control {
	return script.Control{ControlKey: script.RefreshKey, Version: max(now.UnixMicro(), stamp+1),
		Expires: now.Add(recordTTL).UnixMilli()}
}

// FirstUse returns when a replica of these nodes first had a source. If none had, it stores the
// present time. It blocks until a majority has answered, and returns false if ctx ends first.
func FirstUse(ctx context.Context, access bridge.Access) (time.Time, bool) {
	for {
		nodes, errs, err := access.Engine.ReadControls(ctx, script.SourceKey)
		if access.ReadError("", "", errs, err) == nil {
			record, found := nodes.Newest()[script.SourceKey]
			if !found { // if the write fails, the next replica only reaches back less far
				record = script.Control{ControlKey: script.SourceKey, Version: nodes.Now().UnixMicro(),
					By: access.Identity}
				access.Engine.RepairControls(ctx, []script.Control{record}) // even if pauses fill the hash
			}
			return time.UnixMicro(record.Version), true
		}
		if !claim.Sleep(ctx, time.Second) {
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
func (u *Unlister) Run(
	ctx context.Context, access bridge.Access, now func() time.Time, inUse func(name string) bool,
) {
	for u.deleted.added.await(ctx, nil) {
		names, _ := u.deleted.take()
		claim.Sleep(ctx, unlistDelay)
		var records []script.Control
		at := now()
		for _, name := range names {
			if !inUse(name) {
				records = append(records, script.Control{Version: at.UnixMicro(), By: access.Identity,
					ControlKey: script.ControlKey{Kind: script.ControlForget, Job: name},
					Expires:    at.Add(recordTTL).UnixMilli()})
			}
		}
		errs, err := access.Engine.WriteControls(ctx, records...)
		if access.ReadError("", "", errs, err) != nil {
			for _, r := range records {
				u.Add(r.Job)
			}
			claim.Sleep(ctx, retryInterval)
		}
	}
}
