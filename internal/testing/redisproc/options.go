package redisproc

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/quorumlock/quorumlock/internal/testing/loopback"
)

// An Option configures all nodes of one Start.
type Option func(*settings)

type settings struct {
	lines    []string // appended to redis.conf
	password string   // of the default user; "" for none
	acl      []string // lines of the ACL file; nil for none
	secret   string   // the password of the ACL user redisproc
	clock    bool     // the wall clock can be stepped

	tlsHost     string       // the host that the certificate names; "" for no TLS
	certificate *certificate // made by newSettings if there is a tlsHost
	cluster     bool         // the nodes are members of a cluster
	partitions  bool         // the cluster bus goes through relays
	sentinel    bool         // the nodes are sentinels

	reserve func() (*loopback.Port, error) // loopback.Reserve, except in tests
}

// WithConfig adds lines to redis.conf, such as "appendonly yes", "save 3600 1" or "maxmemory 2mb".
// They override the package's defaults, which write nothing to disk. Paths are relative to the
// node's Dir. Start rejects directives that have their own Option.
func WithConfig(lines ...string) Option {
	return func(s *settings) { s.lines = append(s.lines, lines...) }
}

// WithPassword makes the nodes require a password (requirepass).
func WithPassword(password string) Option {
	return func(s *settings) { s.password = password }
}

// WithACL gives the nodes an ACL file with these lines, such as "user app on >secret ~* +@all". The
// file also gets a user named redisproc with all permissions, which Do and ReplicaOf need.
func WithACL(lines ...string) Option {
	return func(s *settings) { s.acl = append(s.acl, lines...) }
}

// WithClock enables StepClock. It needs Linux and a C compiler, such as gcc. Without a compiler,
// Start returns ErrNoCompiler.
func WithClock() Option {
	return func(s *settings) { s.clock = true }
}

// AsSentinel makes the nodes sentinels. They watch nothing until they get SENTINEL MONITOR.
func AsSentinel() Option {
	return func(s *settings) { s.sentinel = true }
}

// reserved lists the directives that WithConfig rejects, because they have their own Option or
// would break a node.
var reserved = []string{
	"requirepass", "masterauth", "masteruser", "user", "aclfile",
	"port", "bind", "dir", "logfile", "daemonize", "replicaof", "slaveof", "supervised",
}

func newSettings(opts []Option) (settings, error) {
	s := settings{secret: rand.Text(), reserve: loopback.Reserve}
	for _, opt := range opts {
		opt(&s)
	}
	err := s.validate()
	if err == nil && s.tlsHost != "" {
		s.certificate, err = newCertificate(s.tlsHost)
	}
	return s, err
}

// validate returns all problems with the settings in one error.
func (s *settings) validate() error {
	var errs []error
	for _, line := range s.lines {
		word, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		if slices.Contains(reserved, strings.ToLower(word)) {
			errs = append(errs,
				fmt.Errorf("redisproc: WithConfig: directive %s is not allowed", word))
		}
	}
	if s.password != "" && s.acl != nil {
		errs = append(errs,
			errors.New("redisproc: WithPassword and WithACL are mutually exclusive"))
	}
	if s.partitions && (!s.cluster || s.tlsHost != "") {
		errs = append(errs, errors.New("redisproc: WithPartitions needs a cluster without TLS"))
	}
	return errors.Join(errs...)
}

// credentials returns the user that has all permissions on a node. If the password is empty, no
// AUTH is needed.
func (s *settings) credentials() (user, password string) {
	if s.acl != nil {
		return "redisproc", s.secret
	}
	return "default", s.password
}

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
	return slices.Concat(lines, n.tlsLines(), n.clusterLines(), n.settings.lines, n.replicaLines())
}
