package redisaddr

import (
	"errors"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// Omitted stands for text that may be a password.
const Omitted = "..."

// hostPattern matches an IPv6 address, or text without any delimiter of a connection string. A %
// can stand for any delimiter.
const hostPattern = `(\[[\w:.%]*\]|[^\s:=,;|&?#/"'%]*)`

var (
	// plainName matches a host with or without a port, a socket's path, or "client 2 (host:port)".
	plainName = regexp.MustCompile(`^(` + hostPattern + `(:\d{0,5})?|/[\w./-]*|` +
		`(client|cluster) \d+( \(` + hostPattern + `(:\d{1,5})?\))?)$`)
	// leadingHost matches a host and its colon, and the port if a delimiter follows.
	leadingHost = regexp.MustCompile(`^` + hostPattern + `:(\d{1,5}[\s,;:/?])?`)
)

// Name returns the display name of an address, without credentials. The address can be any
// text, as that of a user's client can.
func Name(addr string) string {
	if name, err := checkedName(addr); err == nil {
		return name
	}
	parts := splitAddr(normalize(addr))
	return safetext.Text(parts.invalidName())
}

// validName returns a valid address without its credentials.
func (p *addrParts) validName(addr string) string {
	if p.scheme == "" {
		return p.rest
	}
	u, err := url.Parse(addr)
	if err != nil {
		return p.invalidName()
	}
	if strings.Contains(p.userinfo, "?") { // an option has an @, and may be a password
		u.RawQuery = ""
	}
	u.User = nil
	u.RawQuery = u.Query().Encode() // drops malformed options, which go-redis has not checked
	return u.String()
}

// invalidName returns only those parts of any text that have the place of a scheme, host and port.
func (p *addrParts) invalidName() string {
	switch {
	case strings.ContainsAny(p.userinfo, "=?\"' \t\n"+separators): // the @ may be in a password
		return Omitted
	case plainName.MatchString(p.hostPort):
		return p.scheme + p.hostPort
	}
	return p.scheme + leadingHost.FindString(p.hostPort) + Omitted
}

// urlSign matches the scheme, options or credentials of a URL.
var urlSign = regexp.MustCompile(`://|\?.*=|^/*[^/]*:.*@`)

// isPlainPath reports whether the socket of a user's client is neither a URL nor a connection
// string.
func isPlainPath(path string) bool {
	return !urlSign.MatchString(path) && !passwordSetting.MatchString(path)
}

// SocketName is like Name, for the Unix socket of a user's client.
func SocketName(path string) string {
	if !isPlainPath(path) {
		return Omitted
	}
	return safetext.Text(path)
}

// addrSign matches a delimiter of a URL or a connection string, a host with a port, or a flag that
// a colon has joined to its value.
var addrSign = regexp.MustCompile(`[@=]|:/|:\d{4}| -\w+:\S`)

// MayHoldPassword reports whether text looks as if it contains an address, in any form.
func MayHoldPassword(text string) bool { return addrSign.MatchString(text) }

var errClientAddr = errors.New("the go-redis client's address is not host:port or a socket's" +
	" path; for a URL, use redis.ParseURL, and set a password in the client's options")

// HideIn replaces an error in which package net quotes an address of a user's client, unless the
// addresses may be shown in full.
func HideIn(err error, addrs ...string) error {
	isSecret := func(addr string) bool { return Name(addr) != addr }
	_, malformed := errors.AsType[*net.AddrError](err)
	_, unknown := errors.AsType[*net.DNSError](err)
	if (malformed || unknown) && slices.ContainsFunc(addrs, isSecret) {
		return errClientAddr
	}
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "dial" {
		if socket, ok := failed.Addr.(*net.UnixAddr); ok && !isPlainPath(socket.String()) {
			return errClientAddr
		}
	}
	return err
}
