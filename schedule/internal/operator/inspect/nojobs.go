package inspect

import (
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/database/source"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/slots"
)

// NoJobs has the methods of a View and a Replica that concern jobs, for a replica that
// sees none. gocron does not show its jobs to an elector.
type NoJobs struct{}

func (NoJobs) SetBackFrom() time.Time                   { return time.Time{} }
func (NoJobs) LocalNames() []string                     { return nil }
func (NoJobs) MayOverlap(string) bool                   { return false }
func (NoJobs) Job(string) (Job, bool)                   { return Job{}, false }
func (NoJobs) IsOneTime(string) bool                    { return false }
func (NoJobs) Obstacles(string) Obstacles               { return Obstacles{} }
func (NoJobs) QuorumFailure(string) claim.QuorumFailure { return claim.QuorumFailure{} }
func (NoJobs) Timeout(string) time.Duration             { return 0 }
func (NoJobs) LongestRun(string) (time.Duration, bool)  { return 0, false }
func (NoJobs) KnowsOwed(string) bool                    { return true }
func (NoJobs) Slots() slots.Status                      { return slots.Status{} }
func (NoJobs) SlotWait(string) (time.Time, bool)        { return time.Time{}, false }
func (NoJobs) Source() source.Status                    { return source.Status{} }
func (NoJobs) IsRow(string) bool                        { return false }
func (NoJobs) SourceWait(string) time.Time              { return time.Time{} }
