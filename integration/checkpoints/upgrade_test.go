package checkpoints

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/sqlcheckpoint"
)

// TestChangeToTheRecipeThatKeepsSince follows "From v0.15.0" of docs/upgrading.md. A monthly
// customer owes the tick of April 1, and is left out of the source from April 10 to June 20.
func TestChangeToTheRecipeThatKeepsSince(t *testing.T) {
	t.Parallel()
	database := startPostgreSQL(t)
	for name, past := range map[string]func(*oldCustomer){
		"still suspended": (*oldCustomer).staySuspended,
		"back":            (*oldCustomer).comeBack,
		"retired":         (*oldCustomer).retire,
	} {
		t.Run(name, func(t *testing.T) { // one at a time, because they share the tables
			synctest.Test(t, func(t *testing.T) {
				c := newOldCustomer(newBilling(t, database, true))
				defer func() { c.stop() }()
				past(c)
				c.stop()
				time.Sleep(time.Until(c.midnight(time.July, 1)))
				c.deploy(c.row)
				c.wantCustomerBilled(c.began, c.suspended, c.resumed, c.midnight(time.July, 1))
			})
		})
	}
}

// An oldCustomer has a row whose job bills each period whole.
type oldCustomer struct {
	*billing
	row                schedule.Job
	suspended, resumed time.Time
}

// newOldCustomer returns on April 10, with no replica running.
func newOldCustomer(b *billing) *oldCustomer {
	b.exec("DROP TABLE IF EXISTS invoices, customers;" + b.recipe("Bill each customer"))
	b.exec("UPDATE customers SET job = 'bill'")
	c := &oldCustomer{billing: b, row: b.job("bill", exactlyOnce),
		suspended: b.midnight(time.April, 10), resumed: b.midnight(time.June, 20)}
	c.row.When = gocron.CronJob("0 0 1 * *", false)
	c.row.Run = func(ctx context.Context, tick schedule.Tick) error {
		_, err := sqlcheckpoint.Tx(ctx).ExecContext(ctx,
			"INSERT INTO invoices VALUES ($1, $2, $3, tstzmultirange(tstzrange($2, $3)))",
			tick.Job, tick.Previous, tick.At)
		return err
	}
	b.deploy(c.row)
	b.stop()
	time.Sleep(time.Until(c.suspended))
	return c
}

func (c *oldCustomer) staySuspended() {
	time.Sleep(time.Until(c.resumed))
	c.upgrade(c.began)
}

// comeBack leaves a gap. Its ticks up to the suspension would not cover April 1 to April 10.
func (c *oldCustomer) comeBack() {
	gaps := make(chan [2]time.Time, 1)
	c.logger = slog.New(gapHandler{slog.DiscardHandler, gaps})
	time.Sleep(time.Until(c.resumed.Add(-time.Minute)))
	c.deploy()
	c.row.Since = c.resumed
	c.change(c.row)
	c.upgrade(c.began)
	if len(gaps) == 0 {
		c.Fatal("no warning names the gap")
	}
	gap := <-gaps
	c.exec(guideStatement(c), c.row.Name, gap[0], gap[1])
}

// retire bills the customer's last days and deletes its checkpoint. The upgrade follows within the
// same period, so a new row's first tick covers those days again.
func (c *oldCustomer) retire() {
	c.deploy(c.row)
	c.suspended = c.trigger()
	c.deploy()
	c.exec(c.recipe("Retire a job"))
	c.upgrade(c.suspended)
}

func (c *oldCustomer) upgrade(since time.Time) {
	c.exec("UPDATE customers SET since = $1, suspended = tstzmultirange(tstzrange($2, $3))",
		since, c.suspended, c.resumed)
	c.row.Since = since
	c.row.Run = guideBillCustomer(c)
	c.deploy(c.row)
}

// A gapHandler passes on from and through of the warning that the upgrade steps name.
type gapHandler struct {
	slog.Handler
	gaps chan<- [2]time.Time
}

func (gapHandler) Enabled(context.Context, slog.Level) bool { return true }

func (h gapHandler) Handle(_ context.Context, r slog.Record) error {
	if strings.Contains(r.Message, "row is enabled again") {
		values := map[string]slog.Value{}
		for attr := range r.Attrs {
			values[attr.Key] = attr.Value
		}
		h.gaps <- [2]time.Time{values["from"].Time(), values["through"].Time()}
	}
	return nil
}
