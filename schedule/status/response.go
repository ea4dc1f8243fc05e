package status

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// minGzipSize is the smallest body for which compression saves a packet.
const minGzipSize = 1400

// A response is an HTTP response that is ready to be sent.
type response struct {
	code         int
	contentType  string
	body         []byte
	etag         string // empty: conditional requests are not supported
	cacheControl string // Cache-Control; default no-store
}

// send writes the response. It compresses the body if the client accepts gzip, and omits the body
// if the client's ETag matches.
func (resp response) send(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Cache-Control", cmp.Or(resp.cacheControl, "no-store"))
	h.Set("X-Content-Type-Options", "nosniff")
	h.Add("Vary", "Accept-Encoding")
	if resp.etag != "" && resp.code == http.StatusOK {
		h.Set("ETag", "W/"+resp.etag)
		if has := r.Header.Get("If-None-Match"); has == "*" || strings.Contains(has, resp.etag) {
			w.WriteHeader(http.StatusNotModified)
			return
		}
	}
	if len(resp.body) >= minGzipSize && acceptsGzip(r) && h.Get("Content-Encoding") == "" {
		h.Set("Content-Encoding", "gzip")
		resp.body = compress(resp.body)
	}
	h.Set("Content-Type", resp.contentType)
	w.WriteHeader(resp.code)
	if r.Method != http.MethodHead {
		_, _ = w.Write(resp.body) // fails only if the client has disconnected
	}
}

func acceptsGzip(r *http.Request) bool {
	for offer := range strings.SplitSeq(strings.ToLower(r.Header.Get("Accept-Encoding")), ",") {
		if name, weight, _ := strings.Cut(offer, ";"); strings.TrimSpace(name) == "gzip" {
			q, err := strconv.ParseFloat(strings.TrimPrefix(strings.TrimSpace(weight), "q="), 64)
			return err != nil || q > 0
		}
	}
	return false
}

// compress cannot fail: the level is valid, and it writes to memory.
func compress(body []byte) []byte {
	var b bytes.Buffer
	z, _ := gzip.NewWriterLevel(&b, gzip.BestSpeed)
	_, _ = z.Write(body)
	_ = z.Close()
	return b.Bytes()
}

// etagOf hashes a body without its <time> elements. These elements, such as the clock and
// countdowns, change even if nothing has happened, and the page's script updates them.
func etagOf(body []byte) string {
	sum := sha256.New()
	for len(body) > 0 {
		steady, rest, _ := bytes.Cut(body, []byte("<time "))
		sum.Write(steady)
		_, body, _ = bytes.Cut(rest, []byte("</time>"))
	}
	return fmt.Sprintf(`"%x"`, sum.Sum(nil)[:12])
}

// allowMethods reports whether the request uses one of the methods. If not, it responds with 405.
func allowMethods(w http.ResponseWriter, r *http.Request, methods ...string) bool {
	if slices.Contains(methods, r.Method) {
		return true
	}
	allowed := strings.Join(methods, ", ")
	w.Header().Set("Allow", allowed)
	http.Error(w, "status: the method must be one of "+allowed, http.StatusMethodNotAllowed)
	return false
}

// errorHandler replaces a handler that could not be created. It responds with 500 and the error.
func errorHandler(name string, err error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, fmt.Sprintf("status: %s: %v", name, err), http.StatusInternalServerError)
	})
}
