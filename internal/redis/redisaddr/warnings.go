package redisaddr

import (
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/safetext"
)

// Warnings explains a valid address whose meaning may not be the intended one.
func Warnings(addr string) (warnings []string) {
	addr = normalize(addr)
	server := addr
	if NamesGroup(addr) {
		server, _, _ = strings.Cut(addr, "?") // its first sentinel
	}
	parts := splitAddr(server)
	options, problem := parts.parse(server)
	if problem != "" || !isValid(addr) {
		return nil
	}
	u, err := url.Parse(addr)
	if parts.scheme == "" || err != nil {
		u = &url.URL{Host: addr}
	}
	host, _, _ := net.SplitHostPort(options.Addr)
	ip, _ := netip.ParseAddr(host)
	switch {
	case options.Network == "unix" && u.Host != "":
		warnings = append(warnings, "means the socket "+safetext.Text(options.Addr)+"; "+problemSocket)
	case options.Network == "unix": // a socket has no host or port to warn about
	case u.Hostname() == "":
		warnings = append(warnings, "has no host and means "+options.Addr+", on this machine")
	case ip.IsUnspecified():
		warnings = append(warnings, "means this machine")
	case NamesGroup(addr) && LacksPort(addr):
		warnings = append(warnings, "has no port and means 6379; "+fault.AdviceSentinelPort)
	case strings.HasSuffix(u.Host, ":"):
		warnings = append(warnings, "has an empty port and means 6379")
	}
	// Such an address has always worked, without those options. To apply them may move the client
	// to another database, so the user must decide.
	if strings.Contains(strings.ToLower(u.RawQuery), "&amp;") {
		warnings = append(warnings, "has &amp; in place of &, so the option after it is ignored")
	}
	if options.Username != "" && options.Password == "" && !options.AuthEmptyPassword {
		warnings = append(warnings, "has a user and no password, so it does not log in;"+
			" a password needs a colon before it, as in redis://:password@host")
	}
	query := u.Query()
	ignored := slices.DeleteFunc(slices.Clone(ignoredOptions), func(option string) bool {
		return !query.Has(option)
	})
	if len(ignored) > 0 {
		warnings = append(warnings, "has options without effect on locks: "+strings.Join(ignored, ", ")+
			"; see Config.NodeTimeout and Config.ConnectTimeout")
	}
	return warnings
}

// ignoredOptions are URL options that have no effect on locks. Dial overrides some of them. The
// others configure pools and retries, which the engine implements itself.
var ignoredOptions = []string{"dial_timeout", "max_active_conns", "max_concurrent_dials",
	"max_idle_conns", "max_retries", "max_retry_backoff", "min_idle_conns", "min_retry_backoff",
	"pipeline_min_idle_conns", "pipeline_pool_size", "pool_fifo", "pool_size", "pool_timeout",
	"read_timeout", "write_timeout"}
