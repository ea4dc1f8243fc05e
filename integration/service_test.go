package integration

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/long"
)

// This test is not parallel, because its builds would take CPU from tests whose nodes must answer
// in time.
func TestTheExampleServiceRunsAsDeployed(t *testing.T) {
	long.Test(t)
	d := deploy(t)
	one, two, three := d.replica("web-1"), d.replica("web-2"), d.replica("web-3")

	t.Log("a manual run fails, the page says why, and the next one succeeds")
	id := one.order("teapot")
	d.await("no price for teapot", func() string {
		two.request("POST /jobs/?job=invoices", "do=run")
		return two.request("GET /jobs/?job=invoices", "")
	})
	one.request("PUT /prices/teapot", "cents=2400")
	d.await(`"cents":2400`, func() string {
		two.request("POST /jobs/?job=invoices", "do=run")
		return three.request("GET /data/invoices/"+id, "")
	})
	for _, r := range []shopReplica{one, two, three} {
		r.await("GET /metrics", `last_success_time_seconds{quorumlock_job_name="accept-orders"}`)
	}

	t.Log("a replica ends gracefully")
	d.compose("stop", "web-1")
	if got := d.inspect("web-1", "{{.State.ExitCode}}"); got != "0" {
		t.Errorf("exit status %s after SIGTERM, want 0", got)
	}

	t.Log("jobs continue with one replica and two nodes")
	d.compose("kill", "web-2", "redis-1")
	three.order("tea")

	t.Log("without a quorum the service stays healthy")
	d.compose("kill", "redis-2")
	three.await("GET /healthz?need=quorum", "503 Service Unavailable")
	three.await("GET /healthz", "200 OK")
}

// await calls get until its result contains want.
func (d *deployment) await(want string, get func() string) {
	d.Helper()
	for deadline := time.After(2 * time.Minute); ; {
		got := get()
		if strings.Contains(got, want) {
			return
		}
		select {
		case <-time.After(time.Second):
		case <-deadline:
			d.Fatalf("want %q, got\n%s", want, got)
		}
	}
}

// A shopReplica is one container of the example service.
type shopReplica struct {
	d    *deployment
	addr string
}

// replica waits until the container is healthy and has a quorum.
func (d *deployment) replica(name string) shopReplica {
	d.Helper()
	d.await("<healthy>", func() string { return d.inspect(name, "<{{.State.Health.Status}}>") })
	r := shopReplica{d, d.compose("port", name, "8080")}
	r.await("GET /healthz?need=quorum", "200 OK")
	return r
}

// order orders an item, waits until a job has accepted the order, and returns its ID.
func (r shopReplica) order(item string) string {
	r.d.Helper()
	id, ok := strings.CutPrefix(r.request("POST /orders/"+item, ""), "200 OK\n")
	if !ok {
		r.d.Fatalf("ordering: %s", id)
	}
	r.d.await(id, func() string { // at 03:00 the order may be invoiced at once
		return r.request("GET /data/orders/", "") + r.request("GET /data/invoices/", "")
	})
	return id
}

func (r shopReplica) await(request, want string) {
	r.d.Helper()
	r.d.await(want, func() string { return r.request(request, "") })
}

// request returns the status line and the body, or the error.
func (r shopReplica) request(request, form string) string {
	method, path, _ := strings.Cut(request, " ")
	req, err := http.NewRequest(method, "http://"+r.addr+path, strings.NewReader(form))
	if err != nil {
		return err.Error()
	}
	req.Close = true
	req.SetBasicAuth("admin", r.d.password)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	response, err := (&http.Client{Timeout: time.Minute}).Do(req)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err.Error()
	}
	return response.Status + "\n" + strings.TrimSpace(string(body))
}
