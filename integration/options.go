package integration

import (
	"crypto/rand"
	"fmt"
)

// An Option configures all nodes of one cluster.
type Option func(*settings)

type settings struct {
	lines        []string // appended to redis.conf
	password     string   // of the default user; empty for none
	user         string   // an ACL rule; empty for none
	ca           *Authority
	clock        bool   // the wall clock can be stepped
	secret       string // the password of the admin user
	port         int    // inside the container
	networkOwner *Node  // the node whose network this node shares, or nil
	sharedPorts  []int  // the ports of other servers that share this node's network
	reusable     bool   // there are no options, so the node can be reused
}

// WithConfig adds lines to redis.conf. They override the default settings.
func WithConfig(lines ...string) Option {
	return func(s *settings) { s.lines = append(s.lines, lines...) }
}

// WithPassword makes the nodes require a password from the default user.
func WithPassword(password string) Option {
	return func(s *settings) { s.password = password }
}

// WithUser adds a user and disables the default user. line is an ACL rule such as "user app on
// >secret ~* +get".
func WithUser(line string) Option {
	return func(s *settings) { s.user = line }
}

// WithTLS makes the nodes accept only TLS, with certificates from this authority.
func WithTLS(ca *Authority) Option {
	return func(s *settings) { s.ca = ca }
}

// WithClock enables StepClock.
func WithClock() Option {
	return func(s *settings) { s.clock = true }
}

func newSettings(opts []Option) settings {
	s := settings{secret: rand.Text(), port: redisPort, reusable: len(opts) == 0}
	for _, opt := range opts {
		opt(&s)
	}
	return s
}

// Paths inside a node's container. Each node has its own name for the configuration file. INFO
// shows that name, so another server that gets the same port is not mistaken for this one.
const (
	home      = "/quorumlock"
	clockFile = home + "/clock"
	emptyFile = home + "/empty"
)

func configFile(id string) string { return fmt.Sprintf("%s/%s.conf", home, id) }

// admin is the user that Do connects as. It keeps all permissions when a test restricts other
// users.
const admin = "integration"

// config returns the lines of a node's redis.conf.
func (s *settings) config() (lines []string) {
	lines = []string{
		"bind * -::*", // inside the container; the engine maps it to 127.0.0.1
		"protected-mode no",
		fmt.Sprint("port ", s.port),
		"dir " + home + "/data",
		`save ""`,
		"appendonly no",
		"repl-diskless-sync-delay 0", // so that a replica gets its data at once
		fmt.Sprintf("user %s on >%s ~* &* +@all", admin, s.secret),
	}
	if s.ca != nil {
		lines = append(lines, "port 0", fmt.Sprint("tls-port ", s.port), "tls-auth-clients no",
			"tls-cert-file "+home+"/node.crt", "tls-key-file "+home+"/node.key",
			"tls-ca-cert-file "+home+"/ca.crt")
	}
	if s.password != "" {
		lines = append(lines, "requirepass "+s.password)
	}
	if s.user != "" {
		lines = append(lines, "user default off", s.user)
	}
	return append(lines, s.lines...)
}
