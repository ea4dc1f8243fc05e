package guides

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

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
	scheduler, err := locker.NewScheduler(gocron.WithLocation(time.UTC))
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
	mux.Handle("/healthz", handlers.Health()) // for readiness: /healthz?need=access
	wantOK(t, mux, "/jobs", "/metrics", "/healthz", "/healthz?need=access")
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
