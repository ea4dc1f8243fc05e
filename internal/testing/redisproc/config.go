package redisproc

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// homeFile returns the path of a file in the node's home directory, which holds redis.conf,
// users.acl, clock, clock.so and the log. The server writes its data to the subdirectory data,
// which Restart may empty.
func (n *Node) homeFile(name string) string { return filepath.Join(n.home, name) }

// writeConfig writes the server's configuration files.
func (n *Node) writeConfig() error {
	conf := strings.Join(n.configLines(), "\n") + "\n"
	err := os.WriteFile(n.homeFile("redis.conf"), []byte(conf), 0o600)
	if n.settings.acl == nil {
		return err
	}
	users := append([]string{"user redisproc on >" + n.settings.secret + " ~* &* +@all"},
		n.settings.acl...)
	acl := strings.Join(users, "\n") + "\n"
	return errors.Join(err, os.WriteFile(n.homeFile("users.acl"), []byte(acl), 0o600))
}

func (n *Node) configLines() []string {
	lines := []string{
		"bind 127.0.0.1",
		fmt.Sprintf("port %d", n.port.Number()),
		fmt.Sprintf("dir %q", n.Dir()),
		`logfile ""`, // standard output, which spawn sends to the log
		"daemonize no",
		`save ""`,
		"appendonly no",
		// Otherwise a primary waits five seconds for more replicas before it sends its data.
		"repl-diskless-sync-delay 0",
	}
	if n.settings.clock {
		// jemalloc's thread sleeps until a time by the node's clock. If that clock is behind, the
		// thread never sleeps.
		lines = append(lines, "jemalloc-bg-thread no")
	}
	if n.settings.password != "" {
		lines = append(lines, fmt.Sprintf("requirepass %q", n.settings.password))
	}
	if n.settings.acl != nil {
		lines = append(lines, fmt.Sprintf("aclfile %q", n.homeFile("users.acl")))
	}
	lines = append(lines, n.settings.lines...)
	return append(lines, n.replicaLines()...)
}
