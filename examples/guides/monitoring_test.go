package guides

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/quorumlock/quorumlock/schedule/status"
)

// isOperator is a placeholder for the application's own authorization.
func isOperator(*http.Request) bool { return false }

func TestTheHandlersAnswer(t *testing.T) {
	t.Parallel()
	scheduler := newScheduler(t)
	scheduler.Start()
	mux := http.NewServeMux()
	mux.Handle("/metrics", status.Metrics(scheduler))
	mux.Handle("/healthz", status.Health(scheduler))

	page := status.Page(scheduler, status.WithControls(func(r *http.Request, action, job string) bool {
		return isOperator(r)
	}))
	mux.Handle("/jobs/", http.StripPrefix("/jobs", page))

	for _, path := range []string{"/jobs/", "/metrics", "/healthz"} {
		response := httptest.NewRecorder()
		mux.ServeHTTP(response, httptest.NewRequest(http.MethodGet, path, nil))
		if response.Code != http.StatusOK {
			t.Errorf("%s: got %d, want 200", path, response.Code)
		}
	}
}
