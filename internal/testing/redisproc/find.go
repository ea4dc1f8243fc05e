package redisproc

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
)

// ServerVariable is the environment variable that selects the redis-server binary.
const ServerVariable = "QUORUMLOCK_REDIS_SERVER"

// ErrNoServer means that no redis-server was found. No node was started. Install redis-server, or
// skip whatever needs it.
var ErrNoServer = errors.New("redisproc: no redis-server")

// Find returns the path of the redis-server that Start would use: the one named by
// QUORUMLOCK_REDIS_SERVER, or else the first on PATH. The error wraps ErrNoServer and explains how
// to fix it.
func Find() (string, error) {
	name, chosen := os.LookupEnv(ServerVariable)
	if !chosen || name == "" {
		name = "redis-server"
	}
	path, err := exec.LookPath(name)
	switch {
	case err == nil:
		return path, nil
	case chosen && name != "redis-server":
		return "", fmt.Errorf("%w: %s is %q: %w", ErrNoServer, ServerVariable, name, err)
	}
	return "", fmt.Errorf("%w on PATH: install it (Debian and Ubuntu: apt-get install "+
		"redis-server; macOS: brew install redis) or set %s to its path", ErrNoServer, ServerVariable)
}
