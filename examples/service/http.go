package main

import (
	"crypto/rand"
	"crypto/subtle"
	"fmt"
	"log/slog"
	"net/http"
	"regexp"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

func routes(
	locker *schedule.Locker, registry prometheus.Gatherer, store store, password string,
) http.Handler {
	handlers := status.ForLocker(locker)
	// The page has no login of its own. In this example, every admin may use all controls.
	page := handlers.Page(status.WithTitle("Shop"),
		status.WithControls(func(*http.Request, string, string) bool { return true }))

	mux := http.NewServeMux()
	mux.Handle("/jobs/", adminOnly(password, http.StripPrefix("/jobs", page)))
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	mux.Handle("GET /healthz", handlers.Health()) // for readiness: /healthz?need=access
	mux.Handle("GET /{$}", http.RedirectHandler("/jobs/", http.StatusFound))

	mux.Handle("POST /orders/{item}", takeOrder(store))
	mux.Handle("PUT /prices/{item}", adminOnly(password, setPrice(store)))
	mux.Handle("GET /data/", adminOnly(password,
		http.StripPrefix("/data", http.FileServerFS(store.root.FS()))))
	return http.NewCrossOriginProtection().Handler(http.MaxBytesHandler(mux, 4<<10))
}

func adminOnly(password string, next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		user, given, _ := r.BasicAuth()
		if user != "admin" || subtle.ConstantTimeCompare([]byte(given), []byte(password)) != 1 {
			w.Header().Set("WWW-Authenticate", `Basic realm="shop"`)
			http.Error(w, "log in as admin, with ADMIN_PASSWORD", http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	}
}

var itemName = regexp.MustCompile(`^[a-z0-9-]{1,40}$`)

const itemRule = "item: use 1 to 40 lowercase letters, digits or hyphens"

// takeOrder stores an order and responds with its ID.
func takeOrder(store store) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		item, id := r.PathValue("item"), rand.Text()[:12]
		if !itemName.MatchString(item) {
			http.Error(w, itemRule, http.StatusBadRequest)
			return
		}
		respond(w, id, store.put("inbox/"+id, order{Item: item}))
	}
}

func setPrice(store store) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		item := r.PathValue("item")
		switch cents, err := strconv.ParseUint(r.FormValue("cents"), 10, 32); {
		case !itemName.MatchString(item):
			http.Error(w, itemRule, http.StatusBadRequest)
		case err != nil:
			http.Error(w, "cents: use a whole number, such as cents=450", http.StatusBadRequest)
		default:
			respond(w, "ok", store.put("prices/"+item, cents))
		}
	}
}

func respond(w http.ResponseWriter, text string, err error) {
	if err != nil {
		slog.Error("service: cannot write", "error", err)
		http.Error(w, "not saved, try again later", http.StatusInternalServerError)
		return
	}
	fmt.Fprintln(w, text)
}

// probe is the container's health check: the image contains no curl or other HTTP client.
func probe(url string) error {
	response, err := (&http.Client{Timeout: 5 * time.Second}).Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", url, response.Status)
	}
	return nil
}
