package status_test

import (
	"testing"
	"testing/synctest"

	"github.com/quorumlock/quorumlock/schedule/status"
)

func TestRunNowWorksBehindAProxyAndOnlyFromThePage(t *testing.T) {
	const host, port = "X-Forwarded-Host", "X-Forwarded-Port"
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("sync", nightly, takes(0, nil))
		a.Start()
		page := status.Page(a.Scheduler, onlyRuns())
		post := func(origin string, headers ...string) result {
			defer synctest.Wait() // the run ends before the next request
			return send(f, page, "POST", "/?job=sync", "do=run", append(headers, "Origin", origin)...)
		}
		post("http://ops.test", host, "ops.test").is(303)
		post("http://ops.test", host, "OPS.test:80").is(303)
		post("http://ops.test", host, "ops.test, inner.test").is(303)
		post("http://ops.test:8080", host, "ops.test:8080").is(303)
		post("http://ops.test:8080", host, "ops.test", port, "8080").is(303)
		post("http://[::1]:8080", host, "[::1]:8080").is(303)
		post("http://ops.test:81", "Forwarded", `for=127.0.0.2;Host="ops.test:81", host=b`).is(303)

		post("http://ops.test").is(403).says(host, `"http://ops.test"`, `"127.0.0.1"`)
		post("http://other.test", host, "ops.test").is(403)
		post("http://ops.test:8080", host, "ops.test").is(403).says("with its port")
		post("http://ops.test", host, "ops.test:8080").is(403)
		post("http://ops.test", host, "ops.test", port, "8080").is(303) // the port of an inner proxy
		post("null", host, "").is(403)
		post("null", host, "null").is(403)
		post("http://ops.test", host, "ops.test", "Sec-Fetch-Site", "cross-site").is(403)
		post("http://ops.test", host, "ops.test", "Sec-Fetch-Site", "same-site").is(403)
	})
}
