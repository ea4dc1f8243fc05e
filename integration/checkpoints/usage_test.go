package checkpoints

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// A customer leaves, and its last record commits after the invoice for that time. An operator then
// runs the tick again. No invoice may change, so the record waits for a new one.
func TestLateUsageOfACustomerWhoHasLeftGetsANewInvoice(t *testing.T) {
	t.Parallel()
	database := startPostgreSQL(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, database, guideTables(t))
		defer s.close()
		s.startReplica("true", s.billCustomer)
		until := func(minute time.Duration) time.Time {
			time.Sleep(time.Until(s.began.Add(minute * time.Minute)))
			return time.Now()
		}
		came := until(1)
		s.run("INSERT INTO customers VALUES ('bill', '@every 30m')")
		until(10)
		s.use("bill", 0)
		left := until(20)
		s.run(s.suspend, "bill")
		until(31)
		s.use("bill", 12*time.Minute)
		s.exec("UPDATE quorumlock_checkpoints SET done_ms = $1, next_ms = $1 WHERE job = 'bill'",
			came.UnixMilli())
		s.awaitBackfill()
		s.wantCount(1, "SELECT count(*) FROM invoices")
		s.wantCount(1, billedUnits)

		until(61)
		s.wantCount(2, billedUnits)
		s.wantCount(2, "SELECT count(DISTINCT invoice) FROM usage")
		if got, want := s.billed("bill"), join([]span{{came, left}}); !slices.Equal(got, want) {
			t.Errorf("billed %v, want %v", got, want)
		}
	})
}
