package jobstore

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// ErrControlsFull says that a node refused a pause or a request, because it has too many of them.
var ErrControlsFull = errors.New("too many control records: resume jobs that are paused")

// maxControlsPerWrite limits how long one command keeps a node from serving other clients.
const maxControlsPerWrite = 128

// PollControls reads each node's clock and the stamp of its control records, and renews their TTL.
// It sends one short message to each node. It blocks and fails as ReadTicks does.
func (s *Store) PollControls(ctx context.Context) (ledger.Controls, []NodeErr, error) {
	return s.controls(ctx, s.commands.PollControls(), member.Light)
}

// ReadControls reads the control records with the given keys from every node, or all records if
// there are no keys. It blocks and fails as ReadTicks does.
func (s *Store) ReadControls(
	ctx context.Context, keys ...jobscript.ControlKey,
) (ledger.Controls, []NodeErr, error) {
	kind := member.Light
	if len(keys) == 0 {
		kind = member.Heavy
	}
	return s.controls(ctx, s.commands.GetControls(keys), kind)
}

// RereadControls returns all records, as ReadControls does, but a node sends only those that were
// written since its last answer. last has those answers by node, and starts as zero values.
// RereadControls updates it, so its result is valid only until the next call.
func (s *Store) RereadControls(
	ctx context.Context, last []jobscript.Controls,
) (all ledger.Controls, errs []NodeErr, err error) {
	all = make(ledger.Controls, s.nodes.Len())
	errs, err = s.all(ctx, func(ctx context.Context, node int) error {
		reply, err := s.control(ctx, node, s.commands.GetChanges(last[node].Stamp), member.Heavy)
		if err == nil {
			last[node] = reply.Complete(last[node].Records)
			all[node] = &last[node]
		}
		return err
	})
	return all, errs, err
}

// WriteControls writes control records to every node. A node keeps its stored value if that is
// newer, so a write can be repeated. WriteControls blocks and fails as ReadTicks does; the records
// are stored on a majority if errs leaves one. After a failure they may still be on some nodes,
// unless err is ErrControlsFull, which means that all nodes refused a record.
func (s *Store) WriteControls(
	ctx context.Context, records ...jobscript.Control,
) (errs []NodeErr, err error) {
	return s.writeControls(ctx, records, s.commands.PutControls)
}

// RepairControls is like WriteControls, for records that some nodes lack. The limit on pauses and
// requests does not apply, because a node has already accepted them.
func (s *Store) RepairControls(ctx context.Context, records []jobscript.Control) {
	_, _ = s.writeControls(ctx, records, s.commands.CopyControls)
}

func (s *Store) writeControls(
	ctx context.Context, records []jobscript.Control, build func([]jobscript.Control) *script.Command,
) (errs []NodeErr, err error) {
	var writes []*script.Command
	for some := range slices.Chunk(records, maxControlsPerWrite) {
		writes = append(writes, build(some))
	}
	errs, err = s.all(ctx, func(ctx context.Context, node int) (full error) {
		for _, write := range writes {
			reply, err := s.control(ctx, node, write, member.Light)
			if err != nil {
				return err
			}
			if reply.Refused > 0 { // the remaining records may still fit
				full = ErrControlsFull
			}
		}
		return full
	})
	mayHaveWritten := func(e NodeErr) bool { return !errors.Is(e.Err, ErrControlsFull) }
	if len(errs) == s.nodes.Len() && !slices.ContainsFunc(errs, mayHaveWritten) {
		err = ErrControlsFull
	}
	return errs, err
}

// WatchControls calls wake when a node reports a change of its control records, and when the
// subscription to a node is established, because reports may have been missed. Reports can also get
// lost without notice, and a forget is not reported, so the caller must poll as well.
//
// wake must not block. It may be called concurrently, and shortly after stop has returned.
// WatchControls and stop do not block.
func (s *Store) WatchControls(wake func()) (stop func()) { return s.nodes.WatchControls(wake) }

// ReadAnswer reads the tick of a request from every node, and applies [ledger.DecideAnswer]. It
// blocks as ReadJob does. If too few nodes answer, the verdict is pending.
func (s *Store) ReadAnswer(ctx context.Context, req jobscript.Control) ledger.Answer {
	jobs, _, _ := s.ticks(ctx, afterClaims, req.Job, 0, strconv.FormatInt(req.At, 10))
	// The claim and the run lock take at most two NodeTimeouts each, and the commit takes one.
	commitTime := 5 * s.nodes.RequestTimeout()
	return ledger.DecideAnswerWhileJoining(req, jobs, s.nodes.Joining(), commitTime)
}

// controls sends a command of control.lua to every node.
func (s *Store) controls(
	ctx context.Context, c *script.Command, kind member.ReadKind,
) (all ledger.Controls, errs []NodeErr, err error) {
	all = make(ledger.Controls, s.nodes.Len())
	errs, err = s.all(ctx, func(ctx context.Context, node int) error {
		reply, err := s.control(ctx, node, c, kind)
		if err == nil {
			all[node] = &reply
		}
		return err
	})
	return all, errs, err
}

// control sends a command of control.lua to one node. Writes use the read queue too: they need no
// order and no vote, and a repair of many records must not delay ticks.
func (s *Store) control(
	ctx context.Context, node int, c *script.Command, kind member.ReadKind,
) (jobscript.Controls, error) {
	reply, err := s.nodes.Read(ctx, node, c, kind|member.Urgent)
	if err != nil {
		return jobscript.Controls{}, err
	}
	return jobscript.ParseControls(reply)
}
