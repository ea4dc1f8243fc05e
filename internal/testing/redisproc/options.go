package redisproc

import (
	"crypto/rand"
	"errors"
	"fmt"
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

// reserved lists the directives that WithConfig rejects, because they have their own Option or
// would break a node.
var reserved = []string{
	"requirepass", "masterauth", "masteruser", "user", "aclfile",
	"port", "bind", "dir", "logfile", "daemonize", "replicaof", "slaveof", "supervised",
}

func collect(opts []Option) (settings, error) {
	s := settings{secret: rand.Text(), reserve: loopback.Reserve}
	for _, opt := range opts {
		opt(&s)
	}
	return s, s.validate()
}

// validate returns all problems with the settings in one error.
func (s *settings) validate() error {
	var errs []error
	for _, line := range s.lines {
		word, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		if slices.Contains(reserved, strings.ToLower(word)) {
			errs = append(errs, fmt.Errorf("redisproc: WithConfig: directive %s is not allowed", word))
		}
	}
	if s.password != "" && s.acl != nil {
		errs = append(errs, errors.New("redisproc: WithPassword and WithACL are mutually exclusive"))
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
