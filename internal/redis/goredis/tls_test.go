package goredis

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// selfSigned returns a certificate for a host name or an IP address.
func selfSigned(t *testing.T, name string) tls.Certificate {
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour)}
	if ip := net.ParseIP(name); ip != nil {
		template.IPAddresses = []net.IP{ip}
	} else {
		template.DNSNames = []string{name}
	}
	public, private, _ := ed25519.GenerateKey(nil)
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private, Leaf: leaf}
}

// shakeHands returns the error of a client with config, at a server with this certificate.
func shakeHands(t *testing.T, certificate tls.Certificate, config *tls.Config) error {
	server, err := tls.Listen("tcp", "127.0.0.1:0",
		&tls.Config{Certificates: []tls.Certificate{certificate}})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	go func() {
		if conn, err := server.Accept(); err == nil {
			_ = conn.(*tls.Conn).Handshake()
			conn.Close()
		}
	}()
	conn, err := tls.Dial("tcp", server.Addr().String(), config)
	if err == nil {
		conn.Close()
	}
	return err
}

func TestMemberHasACertificateForTheConfiguredOrTheAnnouncedName(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		announced, certified string
		trusted, accepted    bool
	}{
		{"member.test", "member.test", true, true},
		{"member.test", "endpoint.test", true, true},
		{"127.0.0.2", "127.0.0.2", true, true},
		{"127.0.0.2", "endpoint.test", true, true},
		{"member.test", "other.test", true, false},
		{"member.test", "member.test", false, false},
		{"member.test", "endpoint.test", false, false},
	} {
		certificate := selfSigned(t, tc.certified)
		configured := &tls.Config{ServerName: "endpoint.test", RootCAs: x509.NewCertPool()}
		if tc.trusted {
			configured.RootCAs.AddCert(certificate.Leaf)
		}
		config := tlsSettings{parsed: configured}.configFor(tc.announced + ":6379")
		err := shakeHands(t, certificate, config)
		if (err == nil) != tc.accepted {
			t.Errorf("%+v: got the error %v", tc, err)
		}
	}
}

// The address names endpoint.test, which has led to member.test.
func TestTheUsersSettingsApplyToAnAnnouncedServer(t *testing.T) {
	t.Parallel()
	revoked := errors.New("revoked")
	pass := func(tls.ConnectionState) error { return nil }
	fail := func(tls.ConnectionState) error { return revoked }
	needChain := func(_ [][]byte, verified [][]*x509.Certificate) error {
		if len(verified) == 0 {
			return revoked
		}
		return nil
	}
	tomorrow := func() time.Time { return time.Now().Add(24 * time.Hour) }
	for name, tc := range map[string]struct {
		own                  *tls.Config
		certified            string
		skipVerify, accepted bool
	}{
		"its own host":       {&tls.Config{}, "member.test", false, true},
		"the address's host": {&tls.Config{}, "endpoint.test", false, true},
		"another host":       {&tls.Config{}, "other.test", false, false},
		"skip_verify":        {&tls.Config{}, "other.test", true, true},
		"the ServerName":     {&tls.Config{ServerName: "a.test"}, "a.test", false, true},
		"not the ServerName": {&tls.Config{ServerName: "a.test"}, "member.test", false, false},
		"a check passes":     {&tls.Config{VerifyConnection: pass}, "member.test", false, true},
		"a check adds":       {&tls.Config{VerifyConnection: pass}, "other.test", false, false},
		"a check fails":      {&tls.Config{VerifyConnection: fail}, "member.test", false, false},
		"a check of chains":  {&tls.Config{VerifyPeerCertificate: needChain}, "member.test", false, true},
		"expired by Time":    {&tls.Config{Time: tomorrow}, "member.test", false, false},
	} {
		certificate := selfSigned(t, tc.certified)
		tc.own.RootCAs = x509.NewCertPool()
		tc.own.RootCAs.AddCert(certificate.Leaf)
		settings := tlsSettings{own: tc.own,
			parsed: &tls.Config{ServerName: "endpoint.test", InsecureSkipVerify: tc.skipVerify}}
		err := shakeHands(t, certificate, settings.configFor("member.test:6379"))
		if (err == nil) != tc.accepted {
			t.Errorf("%s: got the error %v, want accepted: %v", name, err, tc.accepted)
		}
	}
}

// The server completes one handshake, but no login. It then hangs up on each connection.
func TestAServerThatHasTLSGetsNoAdviceAgainstIt(t *testing.T) {
	t.Parallel()
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	config := &tls.Config{Certificates: []tls.Certificate{selfSigned(t, "127.0.0.1")}}
	go func() {
		conn, err := server.Accept()
		if err == nil {
			_ = tls.Server(conn, config).Handshake()
		}
		for ; err == nil; conn, err = server.Accept() {
			conn.Close()
		}
	}()
	node, err := Dial("rediss://"+server.Addr().String()+"?skip_verify=true", time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	_ = node.Exec(t.Context(), &redisnode.Batch{})
	err = node.Exec(t.Context(), &redisnode.Batch{})
	if err == nil || strings.Contains(err.Error(), "redis://") {
		t.Errorf("got %v, want an error without advice on the scheme", err)
	}
}

func TestAServerThatHasRefusedTheLoginGetsNoAdviceOnTheScheme(t *testing.T) {
	t.Parallel()
	withPipeServer(t, 0, func(s *pipeServer) {
		s.locked(func() { s.password = "second" })
		_, _ = s.call(s.within(pipeTimeout), "name")
		if got := s.node.Explain(fault.ErrTimeout); got != fault.ErrTimeout {
			t.Errorf("got %v, want only the timeout", got)
		}
	})
}
