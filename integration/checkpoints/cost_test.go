package checkpoints

import (
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/integration/internal/postgres"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/sqlcheckpoint"
)

var ticks = flag.Int("ticks", 10000, "the size of a backlog or burst")

// The counts include the job's one statement. On PostgreSQL they also include the search for an
// earlier table, because the default search path begins with the user's schema.
func testRoundTrips(f *fixture) {
	r := startRelay(f, f.server)
	f.url = r.url
	f.limit(1)
	var counts []int64
	for n := 1; n <= 5; n++ { // a driver sometimes also connects, prepares or pings
		must(f.T, f.store.Advance(f.ctx, "job", point(n), point(n+1), f.write))
		counts = append(counts, r.roundTrips.Swap(0))
	}
	want := int64(7)
	switch {
	case f.driver == "postgres": // lib/pq prepares a statement each time
		want = 9
	case f.dialect == sqlcheckpoint.MySQL:
		want = 10
	}
	if slices.Min(counts) != want {
		f.Errorf("ticks took %v round trips, want %d", counts, want)
	}
}

// BenchmarkTicks measures one replica with one node. In a backlog, one job owes all ticks. In a
// burst, each tick has its own job, and eight run at a time. Each iteration runs bare transactions
// with the job's INSERT, the last release and the current code in turn.
func BenchmarkTicks(b *testing.B) {
	database := postgresServer(startProcess(b, postgres.New))
	programs := []program{buildReleased(b), buildCurrent(b)}
	for _, load := range []struct {
		name        string
		connections int
		start       func(*service, program, int)
	}{{"backlog", 1, (*service).startBacklog}, {"burst", 8, (*service).startBurst}} {
		b.Run("load="+load.name, func(b *testing.B) {
			seconds := map[string]float64{}
			for b.Loop() {
				seconds["bare"] += newService(b, database).insertBare(*ticks, load.connections)
				for _, p := range programs {
					s := newService(b, database)
					load.start(s, p, *ticks)
					seconds[p.version] += s.stopAfter(*ticks)
				}
			}
			b.ReportMetric(0, "ns/op")
			for name, total := range seconds {
				b.ReportMetric(float64(b.N**ticks)/total, name+"-ticks/s")
			}
			for _, p := range programs { // separately, because the relay is slow
				s, r := newService(b, database), startRelay(b, database)
				s.url = r.url
				load.start(s, p, *ticks/10)
				s.stopAfter(*ticks / 10)
				b.ReportMetric(float64(r.roundTrips.Load())/s.invoices(), p.version+"-trips/tick")
			}
		})
	}
}

// admit lets the new node vote at once.
func (s *service) admit() {
	client, err := redlock.New(redlock.Config{Addrs: []string{s.node}, NodeTimeout: 2 * time.Second,
		Logger: slog.New(slog.DiscardHandler)})
	must(s, err)
	defer client.Close()
	must(s, client.Admit(s.Context()))
}

func (s *service) startBacklog(p program, n int) {
	s.admit()
	done := (time.Now().Unix() - int64(n)) * 1000
	s.exec("INSERT INTO quorumlock_checkpoints VALUES ('', $1, $1), ('job:0', $1, $2)",
		done, done+1000)
	s.start(p)
}

func (s *service) startBurst(p program, n int) {
	s.admit()
	due := time.Now().Add(3*time.Second + time.Duration(n)*time.Millisecond/2) // after the start-up
	s.start(p, fmt.Sprint("-jobs=", n), fmt.Sprint("-at=", due.Unix()))
}

// insertBare writes n invoices without a scheduler, and returns the seconds that it took.
func (s *service) insertBare(n, connections int) float64 {
	s.db.SetMaxIdleConns(connections)
	var wg sync.WaitGroup
	for first := range connections {
		wg.Go(func() {
			for i := first; i < n; i += connections {
				tx, err := s.db.Begin()
				must(s, err)
				_, err = tx.Exec("INSERT INTO invoices VALUES ($1, $2, $2, $3)", "job", time.Now(), "bare")
				must(s, errors.Join(err, tx.Commit()))
			}
		})
	}
	wg.Wait()
	s.db.SetMaxIdleConns(1)
	return s.stopAfter(n)
}

func (s *service) invoices() float64 { return s.number("SELECT count(*) FROM invoices") }

// stopAfter waits for n invoices, and returns the seconds from the first to the last of them.
func (s *service) stopAfter(n int) float64 {
	for end := time.Now().Add(5 * patience); s.invoices() < float64(n); time.Sleep(time.Second / 2) {
		if must(s, s.replicas.Err()); time.Now().After(end) {
			s.Fatalf("got %v invoices, want %d", s.invoices(), n)
		}
	}
	s.replicas.Finish() // before the next service drops the table
	return s.number(`SELECT extract(epoch FROM max(written) - min(written))
		FROM (SELECT written FROM invoices ORDER BY id LIMIT $1) i`, n)
}
