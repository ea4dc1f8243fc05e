package postgres

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
)

// ErrNoBouncer means that PgBouncer was not found.
var ErrNoBouncer = errors.New("PgBouncer is not installed (Debian: apt-get install pgbouncer)")

// With round robin, a client's next transaction gets another connection, so that state which is
// left on a connection shows.
const bouncerConfig = `[databases]
postgres = host=127.0.0.1 port=%d
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %d
unix_socket_dir =
auth_type = plain
auth_file = users
pool_mode = transaction
server_round_robin = 1
ignore_startup_parameters = extra_float_digits
`

// Bouncer starts a PgBouncer in transaction mode in front of s.
func (s *Server) Bouncer(ctx context.Context) (*Server, error) {
	program, err := exec.LookPath("pgbouncer")
	if err != nil {
		program, err = exec.LookPath("/usr/sbin/pgbouncer")
	}
	if err != nil {
		return nil, ErrNoBouncer
	}
	return create(ctx, s.password, func(b *Server) error {
		b.program = []string{program, "config"}
		return errors.Join(b.writeFile("users", fmt.Sprintf("%q %q\n", "bench", s.password)),
			b.writeFile("config", fmt.Sprintf(bouncerConfig, s.port.Number(), b.port.Number())))
	})
}
