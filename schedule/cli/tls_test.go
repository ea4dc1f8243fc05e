package cli

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/quorumlock/quorumlock/internal/nodes/nodeplan"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// A secureServer wants a client certificate. It accepts its own, which is self-signed.
type secureServer struct {
	addrs           []string
	cert, key, both string // paths
	keyText         string
}

func newSecureServer(t *testing.T) secureServer {
	server := redisproc.ForTest(t, 1, redisproc.WithTLS("127.0.0.1"))[0]
	realclient.Do(t, server, "CONFIG", "SET", "tls-auth-clients", "yes")
	both, err := os.ReadFile(server.CertFile())
	realclient.Must(t, err)
	start, dir := strings.LastIndex(string(both), "-----BEGIN"), t.TempDir()
	s := secureServer{addrs: []string{"rediss://" + server.Addr()}, both: server.CertFile(),
		cert: filepath.Join(dir, "my cert.pem"), key: filepath.Join(dir, "key.pem"),
		keyText: string(both[start:])}
	realclient.Must(t, os.WriteFile(s.cert, both[:start], 0o600),
		os.WriteFile(s.key, both[start:], 0o600))
	return s
}

// with returns the three flags, and then args.
func (s secureServer) with(args ...string) []string {
	return append([]string{"-cacert", s.cert, "-cert", s.cert, "-key", s.key}, args...)
}

func TestTheFlagsForCertificates(t *testing.T) {
	t.Parallel()
	s := newSecureServer(t)
	call(t, s.addrs, s.with("admit")...).want(t, exitOK)
	call(t, s.addrs, "nodes", "--cacert", s.cert, "--cert", s.both).want(t, exitOK)
	call(t, s.addrs, "nodes").want(t, exitNoQuorum, "-cacert")
	call(t, s.addrs, "nodes", "-cacert", s.cert).want(t, exitNoQuorum, "certificate")

	for says, flags := range map[string][]string{
		`-cacert: cannot read "ca.pme"`:   {"-cacert", "ca.pme"},
		"-cacert: the file has no certif": {"-cacert", s.key},
		`-cert: cannot read "cert.pme"`:   {"-cert", "cert.pme", "-key", s.key},
		"-cert needs -key":                {"-cert", s.cert},
		"-key needs -cert":                {"-key", s.key},
		"a certificate and its key":       {"-cert", s.key, "-key", s.cert},
		"-key: cannot read the file":      {"-cert", s.cert, "-key", strings.Split(s.keyText, "\n")[1]},
	} {
		got := call(t, s.addrs, append(flags, "nodes")...)
		got.want(t, exitUsage, says)
		if strings.Contains(got.errors, strings.Split(s.keyText, "\n")[1]) {
			t.Errorf("the error shows the key: %s", got.errors)
		}
	}
	call(t, []string{"127.0.0.1:1"}, s.with("nodes")...).want(t, exitUsage, "rediss://")
}

func TestTheCommandShowsNoPastedKey(t *testing.T) {
	t.Parallel()
	const body = "MC4CAQAwBQYDK2VwBCIEIHNlY3JldA"
	const key = "-----BEGIN PRIVATE KEY-----\n" + body + "\n-----END PRIVATE KEY-----\n"
	encoded := base64.StdEncoding.EncodeToString([]byte(key)) // as in a secret of Kubernetes
	for _, args := range [][]string{
		{"nodes", key}, {"nodes", "-key", key}, {"nodes", "-key=" + key}, {"-timeout", key},
		{"nodes", "--", key}, {"nodes", "Bag Attributes\n" + key}, {"nodes", encoded},
		append([]string{"nodes", "--"}, strings.Fields(key)...),
	} {
		_, err := parse(args, io.Discard)
		text := fmt.Sprint(err)
		shown := strings.Contains(text, body) || strings.Contains(text, encoded[40:60])
		if !errors.Is(err, errUsage) || shown || !strings.Contains(text, "-key") {
			t.Errorf("%q: got %v, want a usage error that names -key, without the key", args, err)
		}
	}
}

func TestACertificateFileMayComeFromWindows(t *testing.T) {
	t.Parallel()
	s := newSecureServer(t)
	both, err := os.ReadFile(s.both)
	realclient.Must(t, err)
	text := strings.ReplaceAll(string(both), "-----BEGIN", "\uFEFF-----BEGIN") // two joined files
	wide, err := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(text)))
	realclient.Must(t, err)
	for _, data := range [][]byte{[]byte(text), wide} {
		realclient.Must(t, os.WriteFile(s.cert, data, 0o600))
		call(t, s.addrs, "-cacert", s.cert, "-cert", s.cert, "admit").want(t, exitOK)
	}
}

func TestAHugeCertificateFileIsRefused(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "dump.rdb")
	realclient.Must(t, os.WriteFile(path, nil, 0o600), os.Truncate(path, 11<<20))
	for _, flag := range []string{"-cacert", "-cert"} {
		call(t, []string{"rediss://127.0.0.1:1"}, flag, path, "nodes").want(t, exitUsage, "over 10 MiB")
	}
}

func TestTheFlagSNINamesTheServer(t *testing.T) {
	t.Parallel()
	server := redisproc.ForTest(t, 1, redisproc.WithTLS("redis.example"))[0]
	addrs, roots := []string{"rediss://" + server.Addr()}, "-cacert="+server.CertFile()
	call(t, addrs, roots, "nodes").want(t, exitNoQuorum, "certificate")
	call(t, addrs, roots, "-sni", "redis.example", "admit").want(t, exitOK)
	call(t, addrs, roots, "-sni", "redis.example", "jobs").want(t, exitOther, "-sni redis.example")
	call(t, []string{server.Addr()}, "-sni", "redis.example", "nodes").want(t, exitUsage, "rediss://")
}

func TestTheFlagsForCertificatesServeAMoveToTLS(t *testing.T) {
	t.Parallel()
	s, plain := newSecureServer(t), redisproc.ForTest(t, 1).Addrs()
	call(t, plain, "admit").want(t, exitOK)
	got := call(t, plain, s.with("lists", "-to", s.addrs[0])...)
	got.want(t, exitOK, "-cacert")
	if strings.Contains(got.out, "could not be checked") {
		t.Errorf("got %s, want that the new node was read", got.out)
	}
}

func TestASuggestedCommandKeepsTheFlagsIfItsNodesUseTLS(t *testing.T) {
	t.Parallel()
	s := newSecureServer(t)
	tool, err := parse(s.with("-prefix", "shop:", "-addrs", s.addrs[0], "nodes"), io.Discard)
	realclient.Must(t, err)
	cert := shellWord(s.cert)
	flags := "-cacert " + cert + " -cert " + cert + " -key " + shellWord(s.key)
	if got, want := tool.suggest("jobs"), "quorumlock -prefix shop: "+flags+" jobs"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	usesTLS := map[string]bool{"rediss://a:1": true, "valkeys://a:1": true, "a:1": false}
	for addr, want := range usesTLS {
		got := tool.suggestWith(nodeplan.List{Addrs: []string{"b:1", addr}}, "lists")
		if strings.Contains(got, flags) != want {
			t.Errorf("got %s, want the flags: %v", got, want)
		}
	}
}
