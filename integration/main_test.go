package integration

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"testing"

	_ "github.com/quorumlock/quorumlock/internal/testing/quiet" // disables the go-redis log
)

// authority signs the certificates of nodes with TLS. This process trusts it as a system root,
// because a rediss:// address cannot name a certificate authority.
var authority *Authority

func TestMain(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) int {
	if config := os.Getenv(workerVariable); config != "" {
		runWorker(config)
		return 0
	}
	dir, err := os.MkdirTemp("", "integration-")
	if err == nil {
		authority, err = NewAuthority()
	}
	roots := filepath.Join(dir, "roots.pem")
	if err == nil {
		err = errors.Join(os.WriteFile(roots, authority.PEM(), 0o600),
			os.Setenv("SSL_CERT_FILE", roots))
	}
	defer os.RemoveAll(dir)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	go removeOnInterrupt(dir)
	status := m.Run()
	if err := closeAll(); err != nil { // removes the idle nodes
		fmt.Fprintln(os.Stderr, err)
		status = cmp.Or(status, 1)
	}
	return status
}

// removeOnInterrupt removes all containers of this process when it gets a signal.
func removeOnInterrupt(dir string) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	<-signals
	fmt.Fprintln(os.Stderr, "integration: interrupted; removing the containers")
	err := closeAll()
	os.RemoveAll(dir)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(130)
}
