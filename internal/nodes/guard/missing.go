package guard

import (
	"context"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
)

// stopReportInterval is the time between two reports of the same stop.
const stopReportInterval = time.Minute

// stopOldPrimary is the remedy for connections to a replaced primary.
const stopOldPrimary = "stop or demote the old primary, and set ConnMaxLifetime on your own" +
	" go-redis client"

// A missingReplicasError is the refusal of a node that has too few servers connected.
type missingReplicasError struct {
	replicas, missing int
	obstacle          error         // see outlook
	left              time.Duration // until the node votes without them; 0 with an obstacle
	replaced          bool          // see isReplacedPrimary
	bySentinels       bool          // the number of Redis replicas is the one that the sentinels list
}

// newMissingReplicasError returns the refusal of a node with these numbers of Redis replicas.
func (r *recount) newMissingReplicasError(replicas, missing int) *missingReplicasError {
	o := r.current()
	e := &missingReplicasError{replicas: replicas, missing: missing, obstacle: o.obstacle}
	if o.obstacle == nil {
		e.left = max(o.left-r.now().Since(o.readAt), time.Second)
	}
	return e
}

// ReplicaWait returns the time until the node votes without its missing Redis replicas, or 0 if the
// stop does not end by itself. The status page and the metrics recognize this error type by its
// methods ReplicaWait and Remedy.
func (e *missingReplicasError) ReplicaWait() time.Duration { return e.left }

// Remedy returns what an operator can do to end the stop.
func (e *missingReplicasError) Remedy() string {
	switch {
	case e.replaced:
		return stopOldPrimary
	case e.obstacle == errAddressMoved:
		return keepOnePrimary
	case e.obstacle == nil:
		return "wait until it votes again"
	}
	return followManual
}

func (e *missingReplicasError) Error() string {
	cause := "its Redis replica does not answer and may have been promoted"
	if e.replicas > 1 {
		cause = fmt.Sprintf("%d of its %d Redis replicas do not answer and may have been promoted",
			e.missing, e.replicas)
	}
	if e.replaced {
		cause = "a connection reached a primary that a failover has replaced"
	}
	endless := fmt.Sprintf("not usable: %s. The wait will not end unless replicas return, because %v",
		cause, e.obstacle)
	switch {
	case e.obstacle == errAddressMoved:
		return fmt.Sprintf("not usable: %s, and %v: %s", cause, e.obstacle, e.Remedy())
	case e.replaced:
		return fmt.Sprintf("not usable: %s: %s. To undo the failover instead, stop the promoted"+
			" server and restart this one", cause, stopOldPrimary)
	case e.obstacle == nil:
		return fmt.Sprintf("not usable: %s. It resumes by itself in about %v", cause,
			e.left.Round(time.Second))
	case e.obstacle == errOtherDataset:
		return endless + "; another restart does not help. " + afterRestart
	case e.bySentinels:
		return endless + "; a restart does not help. Sentinels list a removed server until SENTINEL" +
			" RESET. " + afterRemoval
	case e.obstacle == errNoPlainAddress: // TrustReplicas is not safe with these
		return endless + "; a restart does not help. " + afterRemoval
	case e.obstacle == errInterrupted:
		return endless + ". " + afterRemoval
	}
	return fmt.Sprintf("not usable: %s. It waits for Redis replicas to return, because %v. %s",
		cause, e.obstacle, afterRemoval)
}

// withOutlook adds a forecast to a refusal about missing Redis replicas, and returns the result.
// The forecast says when the stop will end, or why the stop will not end by itself. Any other
// refusal is returned unchanged.
func (g *Guard) withOutlook(ctx context.Context, refusal error) error {
	stop, ok := refusal.(*missingReplicasError)
	if !ok {
		return refusal
	}
	g.recount.refresh(ctx, g.extraQuarantine())
	g.mu.Lock()
	defer g.mu.Unlock()
	updated := g.recount.newMissingReplicasError(stop.replicas, stop.missing)
	updated.replaced = stop.replaced
	updated.bySentinels = stop.bySentinels
	if _, stopped := g.refusal.(*missingReplicasError); stopped { // else it has ended meanwhile
		g.refusal = updated
	}
	return updated
}

// reportedReplicas is what the callbacks in Settings have received about a node's Redis replicas.
// Guarded by Guard.mu.
type reportedReplicas struct {
	depends bool                  // the node depends on Redis replicas
	stop    *missingReplicasError // nil if the last stop has ended
	stopAt  clock.Reading         // when a stop was last reported
}

// reportStop reports that the node is missing Redis replicas: at the start of the stop, once a
// minute, and when its remedy changes.
func (g *Guard) reportStop(stop *missingReplicasError) {
	g.mu.Lock()
	last, now := &g.reportedReplicas, g.now()
	changed := last.stop == nil || last.stop.Remedy() != stop.Remedy()
	// A connection pool can reach a replaced primary and the new primary in turn. The stop then
	// ends and starts again every few requests. So such a stop is reported only once a minute, and
	// not at each start.
	dueAtOnce := changed && !stop.replaced
	due := dueAtOnce || last.stopAt.IsZero() || now.Since(last.stopAt) >= stopReportInterval
	if due {
		last.stop = stop
		last.stopAt = now
	}
	g.mu.Unlock()
	switch {
	case !due:
	case g.settings.OnMissingReplicas != nil:
		g.settings.OnMissingReplicas(g.index, stop.left, stop)
	default:
		g.notifier.warn(stop.Error())
	}
}

// reportReplicaCount reports the node's recorded number of Redis replicas. It does so when the node
// first has a Redis replica, and when a stop has ended with fewer Redis replicas than before.
func (g *Guard) reportReplicaCount() {
	g.mu.Lock()
	last := &g.reportedReplicas
	before := 0
	now := max(g.replicas.servers-1, 0)
	due := false
	switch {
	case g.refusal != nil || g.replicas.trusted:
	case last.stop != nil:
		before = last.stop.replicas
		due = now < before && !last.stop.replaced
		last.stop = nil
	case now > 0 && !last.depends:
		due = true
		last.depends = true
	}
	g.mu.Unlock()
	if due && g.settings.OnReplicaCount != nil {
		g.settings.OnReplicaCount(g.index, before, now)
	}
}
