package redisproc

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/quorumlock/quorumlock/internal/testing/loopback"
)

// An Option changes how the nodes of one Start are set up; all of them alike.
type Option func(*settings)

type settings struct {
	lines    []string // of redis.conf, after ours
	password string   // of the default user; "" for none
	acl      []string // lines of the ACL file; nil for none
	secret   string   // of our own user in the ACL file
	clock    bool     // the wall clock can be stepped

	reserve func() (*loopback.Port, error) // loopback.Reserve; another one in tests
}

// WithConfig adds lines to redis.conf, such as "appendonly yes", "save 3600 1" or "maxmemory 2mb".
// They replace our own settings. By default nothing is written to disk. Paths are relative to the
// node's Dir. Lines for which there is another option here are refused.
func WithConfig(lines ...string) Option {
	return func(s *settings) { s.lines = append(s.lines, lines...) }
}

// WithPassword makes the nodes ask for a password (requirepass).
func WithPassword(password string) Option {
	return func(s *settings) { s.password = password }
}

// WithACL gives the nodes an ACL file with these lines, such as "user app on >secret ~* +@all". It
// also gets a user named redisproc with all rights, which Do and ReplicaOf need.
func WithACL(lines ...string) Option {
	return func(s *settings) { s.acl = append(s.acl, lines...) }
}

// WithClock makes StepClock possible. It needs Linux and a C compiler, such as gcc. Without a
// compiler Start returns ErrNoCompiler.
func WithClock() Option {
	return func(s *settings) { s.clock = true }
}

// reserved are the directives that WithConfig refuses: there is another option for them, or they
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

// validate finds all faults at once.
func (s *settings) validate() error {
	var faults []error
	for _, line := range s.lines {
		word, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		if slices.Contains(reserved, strings.ToLower(word)) {
			faults = append(faults, fmt.Errorf("redisproc: WithConfig: %s is not for here", word))
		}
	}
	if s.password != "" && s.acl != nil {
		faults = append(faults, errors.New("redisproc: WithPassword and WithACL: one or the other"))
	}
	return errors.Join(faults...)
}

// credentials returns the user that has all rights on a node. If the password is empty, no AUTH is
// needed.
func (s *settings) credentials() (user, password string) {
	if s.acl != nil {
		return "redisproc", s.secret
	}
	return "default", s.password
}
