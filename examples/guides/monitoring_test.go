package guides

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

// isOperator is a placeholder for the application's own authorization.
func isOperator(*http.Request) bool { return false }

func TestTheHandlersOfALockerAnswer(t *testing.T) {
	t.Parallel()
	locker, err := schedule.NewLocker(newClient(t, redlocktest.Start(t, 1)))
	check(t, err)
	scheduler, err := locker.NewScheduler()
	check(t, err)
	scheduler.Start()
	defer scheduler.Shutdown()

	handlers := status.ForLocker(locker)
	mux := http.NewServeMux()
	controls := status.WithControls(func(r *http.Request, action, job string) bool {
		return isOperator(r)
	})
	mux.Handle("/jobs", handlers.Page(controls))
	mux.Handle("/metrics", handlers.Metrics())
	mux.Handle("/healthz", handlers.Health())
	wantOK(t, mux, "/jobs", "/metrics", "/healthz")
}

func TestOurMetricsFollowThoseOfTheService(t *testing.T) {
	t.Parallel()
	locker, err := schedule.NewLocker(newClient(t, redlocktest.Start(t, 3)))
	check(t, err)
	const own = "orders_total 7\n"
	existing := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(r.Header) > 0 {
			t.Errorf("got the headers %v, want none that ask for another format", r.Header)
		}
		io.WriteString(w, own)
	})
	mux := http.NewServeMux()

	metrics := status.ForLocker(locker).Metrics()
	mux.HandleFunc("/metrics", func(w http.ResponseWriter, r *http.Request) {
		plain := r.Clone(r.Context()) // only uncompressed text can be joined
		plain.Header.Del("Accept")
		plain.Header.Del("Accept-Encoding")
		jobs := httptest.NewRecorder()
		metrics.ServeHTTP(jobs, plain)
		existing.ServeHTTP(w, plain) // such as promhttp.Handler()
		jobs.Body.WriteTo(w)
	})

	scrape := httptest.NewRequest(http.MethodGet, "/metrics", nil)
	scrape.Header.Set("Accept", "application/openmetrics-text")
	scrape.Header.Set("Accept-Encoding", "gzip")
	response := httptest.NewRecorder()
	mux.ServeHTTP(response, scrape)
	got := response.Body.String()
	if !strings.HasPrefix(got, own) || !strings.Contains(got, "\nquorumlock_quorum_size") {
		t.Errorf("got %q, want the service's metrics and then ours", got)
	}
}

func wantOK(t *testing.T, handler http.Handler, paths ...string) {
	t.Helper()
	for _, path := range paths {
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, httptest.NewRequest(http.MethodGet, path, nil))
		if response.Code != http.StatusOK {
			t.Errorf("%s: got %d, want 200", path, response.Code)
		}
	}
}
