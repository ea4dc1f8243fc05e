package status

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// checkOrigin returns an error if a browser sent the request on behalf of another site.
//
// Over plain HTTP browsers send no Sec-Fetch-Site, so Origin is compared with the host that the
// browser asked for. A reverse proxy may replace Host and pass the original in another header.
// Another site cannot forge that header: a form cannot set headers, and a script needs a CORS
// preflight, which the page refuses.
func checkOrigin(r *http.Request) error {
	if new(http.CrossOriginProtection).Check(r) == nil {
		return nil
	}
	if r.Header.Get("Sec-Fetch-Site") != "" {
		return errors.New("the request comes from another site")
	}
	origin, host := r.Header.Get("Origin"), cmp.Or(forwardedHost(r.Header), r.Host)
	port := firstValue(r.Header, "X-Forwarded-Port")
	if hasHost(origin, host) || (port != "" && hasHost(origin, host+":"+port)) {
		return nil
	}
	return fmt.Errorf("the request comes from another site: its Origin is %s, but its host is %s. "+
		"If the page is behind a reverse proxy, configure the proxy to pass the browser's Host, "+
		"with its port, in Host or X-Forwarded-Host", safetext.Quoted(origin), safetext.Quoted(host))
}

// forwardedHost returns the host that the outermost proxy was asked for, or "".
func forwardedHost(h http.Header) string {
	if host := firstValue(h, "X-Forwarded-Host"); host != "" {
		return host
	}
	for pair := range strings.SplitSeq(firstValue(h, "Forwarded"), ";") {
		if key, value, _ := strings.Cut(strings.TrimSpace(pair), "="); strings.EqualFold(key, "host") {
			return strings.Trim(value, `"`)
		}
	}
	return ""
}

// firstValue returns the first element of a header to which each proxy appends one.
func firstValue(h http.Header, name string) string {
	first, _, _ := strings.Cut(h.Get(name), ",")
	return strings.TrimSpace(first)
}

var defaultPorts = map[string]string{"http": ":80", "https": ":443"}

// hasHost reports whether an origin has this host and port.
func hasHost(origin, host string) bool {
	u, err := url.Parse(origin)
	return err == nil && u.Host != "" &&
		strings.EqualFold(u.Host, strings.TrimSuffix(host, defaultPorts[u.Scheme]))
}
