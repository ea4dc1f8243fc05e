package main

import (
	"archive/zip"
	"context"
	"errors"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/promquorumlock"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newShop(t *testing.T) shop {
	store, err := openStore(t.TempDir())
	must(t, err)
	t.Cleanup(func() { store.root.Close() })
	return shop{store}
}

// startReplica starts the service on in-memory nodes.
func startReplica(t *testing.T, nodes *redlocktest.Quorum, shop shop) http.Handler {
	metrics, registry := promquorumlock.New(), prometheus.NewRegistry()
	must(t, registry.Register(metrics))
	client, err := nodes.Client(redlock.Config{Observer: metrics.Locks()})
	must(t, err)
	locker, err := schedule.NewLocker(client)
	must(t, err)
	must(t, metrics.WatchLocker(locker))
	scheduler, err := newScheduler(locker, shop)
	must(t, err)
	scheduler.Start()
	t.Cleanup(func() { must(t, scheduler.Shutdown()) })
	return routes(locker, registry, shop.store, "secret")
}

func sendRequest(replica http.Handler, request, password string) *httptest.ResponseRecorder {
	method, target, _ := strings.Cut(request, " ")
	r, w := httptest.NewRequest(method, target, nil), httptest.NewRecorder()
	r.SetBasicAuth("admin", password)
	replica.ServeHTTP(w, r)
	return w
}

func TestAnOrderWithoutAPriceFailsTheRunButNotOtherOrders(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(2*time.Hour + 59*time.Minute) // virtual time starts at midnight
		nodes, shop := redlocktest.Start(t, 3), newShop(t)
		one, other := startReplica(t, nodes, shop), startReplica(t, nodes, shop)
		sendRequest(one, "PUT /prices/tea?cents=450", "secret")
		for _, item := range []string{"tea", "teapot", "tea"} {
			sendRequest(one, "POST /orders/"+item, "")
		}
		time.Sleep(150 * time.Second)
		for request, want := range map[string]string{
			"GET /data/report.json":   `{"tea":900}`,
			"GET /jobs/?job=invoices": "no price for teapot",
			"GET /metrics":            `quorumlock_job_failures{quorumlock_job_name="invoices"} 1`,
		} {
			if got := sendRequest(other, request, "secret").Body.String(); !strings.Contains(got, want) {
				t.Errorf("%s: want %s in\n%s", request, want, got)
			}
		}
	})
}

func TestAnAdminRerunsTheFailedInvoicesOnAnotherReplica(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(2*time.Hour + 59*time.Minute + 50*time.Second)
		nodes, shop := redlocktest.Start(t, 3), newShop(t)
		one, other := startReplica(t, nodes, shop), startReplica(t, nodes, shop)
		sendRequest(one, "POST /orders/teapot", "")
		time.Sleep(20 * time.Second)
		sendRequest(one, "PUT /prices/teapot?cents=2400", "secret")

		form := strings.NewReader("do=rerun&at=2000-01-01T03:00:00Z")
		r, w := httptest.NewRequest("POST", "/jobs/?job=invoices", form), httptest.NewRecorder()
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		r.SetBasicAuth("admin", "secret")
		if other.ServeHTTP(w, r); w.Code != http.StatusSeeOther {
			t.Fatalf("got %d %s, want 303", w.Code, w.Body)
		}
		time.Sleep(time.Minute)
		const want = `{"teapot":2400}`
		got := sendRequest(one, "GET /data/report.json", "secret").Body.String()
		if !strings.Contains(got, want) {
			t.Errorf("got the report %s, want %s", got, want)
		}
	})
}

func TestInvoicesAndTheBackupRunLateAfterAnOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(2*time.Hour + 59*time.Minute)
		nodes, shop := redlocktest.Start(t, 1), newShop(t)
		replica := startReplica(t, nodes, shop)
		sendRequest(replica, "PUT /prices/tea?cents=450", "secret")
		sendRequest(replica, "POST /orders/tea", "")
		time.Sleep(50 * time.Second)
		nodes.Node(0).Stop()
		time.Sleep(2 * time.Minute)
		nodes.Node(0).Start()

		time.Sleep(2 * time.Minute)
		for _, pattern := range []string{"invoices/*", "backups/20000101-030000.zip"} {
			if got, _ := fs.Glob(shop.store.root.FS(), pattern); len(got) != 1 {
				t.Errorf("%s: got %q, want one file", pattern, got)
			}
		}
	})
}

func TestBadRequestsAreRefused(t *testing.T) {
	t.Parallel()
	replica := startReplica(t, redlocktest.Start(t, 3), newShop(t))
	for _, tc := range []struct {
		request, password string
		want              int
	}{
		{"GET /jobs/", "", http.StatusUnauthorized},
		{"GET /data/", "wrong", http.StatusUnauthorized},
		{"PUT /prices/tea?cents=1", "wrong", http.StatusUnauthorized},
		{"PUT /prices/tea?cents=-1", "secret", http.StatusBadRequest},
		{"PUT /prices/a%2Fb?cents=1", "secret", http.StatusBadRequest},
		{"POST /orders/a%2Fb", "", http.StatusBadRequest},
	} {
		if got := sendRequest(replica, tc.request, tc.password).Code; got != tc.want {
			t.Errorf("%s: got %d, want %d", tc.request, got, tc.want)
		}
	}
}

func TestBackupsContainTheInvoicesAndAreKeptForAWeek(t *testing.T) {
	t.Parallel()
	shop := newShop(t)
	day := func(d int) context.Context {
		tick := schedule.Tick{At: time.Date(2026, 1, d, 0, 0, 0, 0, time.UTC)}
		return schedule.ContextWithTick(t.Context(), tick)
	}
	must(t, errors.Join(shop.store.put("invoices/A", invoice{"tea", 450}),
		shop.backup(day(1)), shop.backup(day(2)),
		shop.pruneBackups(day(9))))
	got, _ := fs.Glob(shop.store.root.FS(), "backups/*")
	if want := []string{"backups/20260102-000000.zip"}; !slices.Equal(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
	archive, err := zip.OpenReader(filepath.Join(shop.store.root.Name(), got[0]))
	must(t, err)
	defer archive.Close()
	if bill, err := fs.ReadFile(archive, "A"); !strings.Contains(string(bill), "450") {
		t.Errorf("got %q, %v; want the invoice", bill, err)
	}
}
