package checkpoints

import (
	"database/sql"
	"fmt"
	"os/exec"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/integration/internal/postgres"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/internal/testing/release"
	"github.com/quorumlock/quorumlock/internal/testing/replicaproc"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/schedule/sqlcheckpoint"
)

// A program is a build of testdata/replica.
type program struct{ version, binary string }

func buildCurrent(t testing.TB) program {
	redisproc.Require(t)
	return program{"current", replicaproc.Build(t, "./testdata/replica")}
}

func buildReleased(t testing.TB) program {
	binary := release.BuildIn(t, "integration", "testdata/replica/main.go")
	return program{release.Version, binary}
}

// A service has replica processes, one node, and empty tables in PostgreSQL.
type service struct {
	testing.TB
	db        *sql.DB
	url, node string // for new replicas
	replicas  *replicaproc.TestGroup[struct{}]
}

func newService(t testing.TB, database server) *service {
	s := &service{TB: t, db: database.open(t), url: database.url,
		node: redisproc.ForTest(t, 1)[0].Addr()}
	store, err := sqlcheckpoint.New(s.db, sqlcheckpoint.Config{Dialect: database.dialect})
	must(t, err)
	s.exec(`DROP TABLE IF EXISTS invoices, quorumlock_checkpoints;
		CREATE TABLE invoices (job text, since timestamptz, until timestamptz, version text,
			written timestamptz DEFAULT clock_timestamp(), id serial PRIMARY KEY);` + store.Schema())
	s.replicas = replicaproc.ForTest[struct{}](t, s.committed)
	return s
}

// committed returns a run for each invoice that a replica wrote.
func (s *service) committed() *ticktest.Record {
	record := new(ticktest.Record)
	rows, err := s.db.Query(
		"SELECT job, until, version, written FROM invoices WHERE version <> 'bare'")
	must(s, err)
	for rows.Next() {
		var run ticktest.Run
		must(s, rows.Scan(&run.Job, &run.At, &run.Replica, &run.Began))
		record.Add(run)
	}
	must(s, rows.Err())
	return record
}

func (s *service) exec(statement string, args ...any) {
	s.Helper()
	_, err := s.db.Exec(statement, args...)
	must(s, err)
}

func (s *service) number(query string, args ...any) (n float64) {
	s.Helper()
	must(s, s.db.QueryRow(query, args...).Scan(&n))
	return n
}

func (s *service) start(p program, flags ...string) *replicaproc.Replica {
	cmd := exec.Command(p.binary, append(flags, "-name", p.version, s.url, s.node)...)
	r, err := s.replicas.Start(p.version, cmd)
	must(s, err)
	return r
}

const billedJobs = 8

// startBiller starts a replica whose transactions are open half of the time.
func (s *service) startBiller(p program) *replicaproc.Replica {
	return s.start(p, fmt.Sprint("-jobs=", billedJobs), "-run=500ms")
}

// wantEachTickOnce waits for further invoices of all jobs, and checks that each period is one tick
// that starts where the last has ended.
func (s *service) wantEachTickOnce() {
	s.Helper()
	soon := time.Now().Add(2 * time.Second)
	eventually(s, func() error {
		n := s.number("SELECT count(DISTINCT job) FROM invoices WHERE until > $1", soon)
		if n < billedJobs {
			return fmt.Errorf("%v of %d jobs have got past %v", n, billedJobs, soon)
		}
		return nil
	})
	if n := s.number(`SELECT count(*) FROM (
		SELECT *, lag(until) OVER (PARTITION BY job ORDER BY id) AS last FROM invoices
	) i WHERE since <> last OR until <> last + '1s'`); n > 0 {
		s.Fatalf("%v invoices do not follow the one before", n)
	}
}

func TestARollingDeployAndItsRollbackCommitEachTickOnce(t *testing.T) {
	t.Parallel()
	released, current := buildReleased(t), buildCurrent(t)
	s := newService(t, startPostgreSQL(t))
	var running [3]*replicaproc.Replica
	for i := range running {
		running[i] = s.startBiller(released)
	}
	s.wantEachTickOnce()
	for _, next := range []program{current, released} {
		for i, old := range running {
			running[i] = s.startBiller(next)
			if i == len(running)-1 { // the other version must take over its open transactions
				must(t, old.Kill())
			} else {
				must(t, old.Stop(patience))
			}
			s.wantEachTickOnce()
		}
	}
	for _, p := range []program{released, current} {
		t.Logf("%s committed %v ticks", p.version,
			s.number("SELECT count(*) FROM invoices WHERE version = $1", p.version))
	}
}

// The standby lacks the last commits, which Redis still shows as done.
func TestAPromotedStandbyGetsEachTickOnce(t *testing.T) {
	t.Parallel()
	current, primary := buildCurrent(t), startProcess(t, postgres.New)
	s, address := newService(t, postgresServer(primary)), startRelay(t, postgresServer(primary))
	defer s.replicas.Finish() // before the cleanup stops the standby
	s.url = address.url
	s.startBiller(current)
	s.startBiller(current)
	s.wantEachTickOnce()
	standby := startProcess(t, primary.Standby)
	standby.Stop()
	s.wantEachTickOnce()

	primary.Crash()
	must(t, standby.Start(t.Context()))
	promoted := postgresServer(standby)
	address.target.Store(&promoted)
	s.db = promoted.open(t)
	s.exec("SELECT pg_promote()")
	s.wantEachTickOnce()
}
