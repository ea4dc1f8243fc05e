package redisnode

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"net"
	"testing"
	"time"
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
		server, err := tls.Listen("tcp", "127.0.0.1:0",
			&tls.Config{Certificates: []tls.Certificate{certificate}})
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			if conn, err := server.Accept(); err == nil {
				_ = conn.(*tls.Conn).Handshake()
				conn.Close()
			}
		}()
		conn, err := tls.Dial("tcp", server.Addr().String(),
			tlsConfigFor(configured, tc.announced+":6379"))
		if err == nil {
			conn.Close()
		}
		server.Close()
		if (err == nil) != tc.accepted {
			t.Errorf("%+v: got the error %v", tc, err)
		}
	}
}
