package goredis

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/netip"
)

// tlsSettings are those of one rediss:// address.
type tlsSettings struct {
	parsed *tls.Config // has the host of the address, and its option skip_verify
	own    *tls.Config // the user's, or nil
}

// configFor returns the settings for the server at addr. That is the server which the address
// names, or another one of its group or cluster.
func (s tlsSettings) configFor(addr string) *tls.Config {
	if s.own == nil {
		return tlsConfigFor(s.parsed, addr)
	}
	config := s.own.Clone()
	config.InsecureSkipVerify = config.InsecureSkipVerify || s.parsed.InsecureSkipVerify
	switch {
	case config.ServerName != "":
		return config
	case config.VerifyConnection != nil, config.VerifyPeerCertificate != nil:
		// tlsConfigFor would replace the first check, and give the second no verified chains.
		config.ServerName, _, _ = net.SplitHostPort(addr)
		return config
	}
	config.ServerName = s.parsed.ServerName
	return tlsConfigFor(config, addr)
}

// tlsConfigFor returns the TLS settings for the server at addr. A member of a cluster may have a
// certificate for the configured name, as in managed services, or for the name that it announces.
func tlsConfigFor(configured *tls.Config, addr string) *tls.Config {
	announced, _, _ := net.SplitHostPort(addr)
	if announced == configured.ServerName || configured.InsecureSkipVerify {
		return configured
	}
	config := configured.Clone()
	if _, err := netip.ParseAddr(announced); err != nil {
		config.ServerName = announced // a gateway may choose the member by this name
	}
	// crypto/tls accepts only one name, so VerifyConnection replaces its check.
	config.InsecureSkipVerify = true
	config.VerifyConnection = func(state tls.ConnectionState) error {
		return verifyForAny(state.PeerCertificates, config, configured.ServerName, announced)
	}
	return config
}

// verifyForAny checks that a chain of certificates is trusted, and valid for one of the names.
func verifyForAny(chain []*x509.Certificate, config *tls.Config, names ...string) (err error) {
	options := x509.VerifyOptions{Roots: config.RootCAs, Intermediates: x509.NewCertPool()}
	if config.Time != nil {
		options.CurrentTime = config.Time()
	}
	for _, certificate := range chain[1:] { // crypto/tls refuses an empty chain
		options.Intermediates.AddCert(certificate)
	}
	for _, name := range names {
		if err = chain[0].VerifyHostname(name); err == nil {
			options.DNSName = name
			_, err = chain[0].Verify(options)
			break
		}
	}
	if err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	return nil
}
