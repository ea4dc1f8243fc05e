package redisproc

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"time"
)

// WithTLS makes the nodes accept only TLS, also for replication and on the cluster bus. They share
// one self-signed certificate, which is valid only for host: usually "127.0.0.1".
func WithTLS(host string) Option {
	return func(s *settings) { s.tlsHost = host }
}

// TLSConfig returns a new client configuration that trusts the node's certificate, or nil if the
// node was started without WithTLS.
func (n *Node) TLSConfig() *tls.Config {
	if n.settings.certificate == nil {
		return nil
	}
	return &tls.Config{RootCAs: n.settings.certificate.roots, ServerName: n.settings.tlsHost}
}

// CertFile returns the path of the PEM file with the certificate of WithTLS and its key. On Linux,
// a Go program trusts the node if SSL_CERT_FILE names this file.
func (n *Node) CertFile() string { return n.homeFile("cert.pem") }

// tlsLines returns the lines of redis.conf that replace the plain port by a TLS port.
func (n *Node) tlsLines() []string {
	if n.settings.certificate == nil {
		return nil
	}
	return []string{
		"port 0",
		fmt.Sprintf("tls-port %d", n.port.Number()),
		fmt.Sprintf("tls-cert-file %q", n.CertFile()),
		fmt.Sprintf("tls-key-file %q", n.CertFile()),
		fmt.Sprintf("tls-ca-cert-file %q", n.CertFile()),
		"tls-auth-clients no",
		"tls-replication yes",
		"tls-cluster yes",
	}
}

// A certificate is self-signed. The nodes also use it as clients of each other.
type certificate struct {
	pem   []byte // the certificate, then its key
	roots *x509.CertPool
}

func newCertificate(host string) (*certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: "redisproc"},
		NotBefore: time.Now().Add(-24 * time.Hour), // tests may step a node's clock
		NotAfter:  time.Now().Add(24 * time.Hour),
	}
	if ip := net.ParseIP(host); ip != nil {
		template.IPAddresses = []net.IP{ip}
	} else {
		template.DNSNames = []string{host}
	}
	certDER, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	c := &certificate{roots: x509.NewCertPool()}
	c.pem = append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certDER}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})...)
	c.roots.AppendCertsFromPEM(c.pem)
	return c, nil
}
