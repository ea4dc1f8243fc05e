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

// leastCompressed is the size from which compressing a body saves a packet.
const leastCompressed = 1400

// A reply is an answer to a request.
type reply struct {
	code  int
	kind  string // Content-Type
	body  []byte
	etag  string // "": requests are not conditional
	cache string // Cache-Control; default no-store
}

// send writes the reply, compressed if the client takes that, and without its body if the client
// has it already.
func (p reply) send(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Cache-Control", cmp.Or(p.cache, "no-store"))
	h.Set("X-Content-Type-Options", "nosniff")
	h.Add("Vary", "Accept-Encoding")
	if p.etag != "" && p.code == http.StatusOK {
		h.Set("ETag", "W/"+p.etag)
		if has := r.Header.Get("If-None-Match"); has == "*" || strings.Contains(has, p.etag) {
			w.WriteHeader(http.StatusNotModified)
			return
		}
	}
	if len(p.body) >= leastCompressed && takesGzip(r) && h.Get("Content-Encoding") == "" {
		h.Set("Content-Encoding", "gzip")
		p.body = compress(p.body)
	}
	h.Set("Content-Type", p.kind)
	w.WriteHeader(p.code)
	if r.Method != http.MethodHead {
		_, _ = w.Write(p.body) // fails if the client has gone
	}
}

func takesGzip(r *http.Request) bool {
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

// etagOf identifies a body but for its time elements. Those hold what changes although nothing has
// happened, such as the clock and countdowns, and the script of the page keeps them going.
func etagOf(body []byte) string {
	sum := sha256.New()
	for len(body) > 0 {
		steady, rest, _ := bytes.Cut(body, []byte("<time "))
		sum.Write(steady)
		_, body, _ = bytes.Cut(rest, []byte("</time>"))
	}
	return fmt.Sprintf(`"%x"`, sum.Sum(nil)[:12])
}

// allowMethods reports whether the request has one of the methods, and refuses it if not.
func allowMethods(w http.ResponseWriter, r *http.Request, methods ...string) bool {
	if slices.Contains(methods, r.Method) {
		return true
	}
	allowed := strings.Join(methods, ", ")
	w.Header().Set("Allow", allowed)
	http.Error(w, "status: the method must be one of "+allowed, http.StatusMethodNotAllowed)
	return false
}

// faulty stands in for a handler that could not be made.
func faulty(name string, err error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, fmt.Sprintf("status: %s: %v", name, err), http.StatusInternalServerError)
	})
}
