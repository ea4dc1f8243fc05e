package status_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

// A service mounts the three handlers on its own mux.
func Example() {
	nodes := redlocktest.Start(nil, 3) // in a service: redlock.New with the addresses of your nodes
	defer nodes.Close()
	client, err := nodes.Client(redlock.Config{NodeTimeout: 2 * time.Second})
	if err != nil {
		log.Fatal(err)
	}
	s, err := schedule.New(client)
	if err != nil {
		log.Fatal(err)
	}
	_, err = s.Add("invoices", gocron.CronJob("0 3 * * *", false),
		func(context.Context, schedule.Tick) error { return nil })
	if err != nil {
		log.Fatal(err)
	}
	s.Start()
	defer s.Shutdown(context.Background())

	mux := http.NewServeMux()
	mux.Handle("/jobs/", http.StripPrefix("/jobs", status.Page(s, status.WithTitle("billing"))))
	mux.Handle("/metrics", status.Metrics(s))
	mux.Handle("/healthz", status.Health(s))

	// A service would pass mux to its http.Server. This example prints a part of each response.
	show := func(path, pattern string) {
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		fmt.Println(w.Code, regexp.MustCompile(pattern).FindString(w.Body.String()))
	}
	show("/healthz", `.+`)
	show("/jobs/", `every [^<]+`)
	show("/metrics", `quorumlock_quorum_size \d`)
	// Output:
	// 200 ok: 3 of 3 nodes vote
	// 200 every day at 03:00
	// 200 quorumlock_quorum_size 2
}

// The function decides for each request who may do what. The page has no login of its own.
func ExampleWithControls() {
	nodes := redlocktest.Start(nil, 3)
	defer nodes.Close()
	client, err := nodes.Client(redlock.Config{NodeTimeout: 2 * time.Second})
	if err != nil {
		log.Fatal(err)
	}
	s, err := schedule.New(client)
	if err != nil {
		log.Fatal(err)
	}
	_, err = s.Add("invoices", gocron.CronJob("0 3 * * *", false),
		func(context.Context, schedule.Tick) error { return nil })
	if err != nil {
		log.Fatal(err)
	}
	s.Start()
	defer s.Shutdown(context.Background())
	for range 1000 { // Start stores the job on the nodes in the background
		if jobs, _ := schedule.ReadJobs(context.Background(), client); len(jobs) > 0 {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}

	page := status.Page(s, status.WithControls(func(r *http.Request, action, job string) bool {
		return r.Header.Get("X-Role") == "operator" // your login proxy must always set this header
	}))

	// This is the request that the Pause button sends.
	for _, role := range []string{"guest", "operator"} {
		form := strings.NewReader("do=pause&reason=wrong+tax+rates")
		r, w := httptest.NewRequest(http.MethodPost, "/?job=invoices", form), httptest.NewRecorder()
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		r.Header.Set("X-Role", role)
		page.ServeHTTP(w, r)
		fmt.Println(role, w.Code, http.StatusText(w.Code))
	}
	// Output:
	// guest 403 Forbidden
	// operator 303 See Other
}

// A gocron program gets the same three handlers from its Locker.
func ExampleForLocker() {
	nodes := redlocktest.Start(nil, 3) // in a service: redlock.New with the addresses of your nodes
	defer nodes.Close()
	client, err := nodes.Client(redlock.Config{NodeTimeout: 2 * time.Second})
	if err != nil {
		log.Fatal(err)
	}
	locker, err := schedule.NewLocker(client)
	if err != nil {
		log.Fatal(err)
	}
	scheduler, err := locker.NewScheduler(gocron.WithLocation(time.UTC))
	if err != nil {
		log.Fatal(err)
	}
	_, err = scheduler.NewJob(gocron.CronJob("0 3 * * *", false), gocron.NewTask(func() {}),
		gocron.WithName("invoices"))
	if err != nil {
		log.Fatal(err)
	}
	scheduler.Start()
	defer scheduler.Shutdown()

	handlers := status.ForLocker(locker)
	mux := http.NewServeMux()
	mux.Handle("/jobs", handlers.Page())
	mux.Handle("/metrics", handlers.Metrics())
	mux.Handle("/healthz", handlers.Health())

	// A service would pass mux to its http.Server. This example prints a part of the page.
	w := httptest.NewRecorder()
	mux.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/jobs", nil))
	fmt.Println(w.Code, regexp.MustCompile(`every [^<]+`).FindString(w.Body.String()))
	// Output: 200 every day at 03:00
}

// With an Elector, the handlers show the leader and the nodes. Serve them on every replica.
func ExampleForElector() {
	nodes := redlocktest.Start(nil, 3) // in a service: redlock.New with the addresses of your nodes
	defer nodes.Close()
	client, err := nodes.Client(redlock.Config{NodeTimeout: 2 * time.Second})
	if err != nil {
		log.Fatal(err)
	}
	elector, err := schedule.NewElector(client, "cron")
	if err != nil {
		log.Fatal(err)
	}
	scheduler, err := gocron.NewScheduler(gocron.WithDistributedElector(elector),
		gocron.WithLocation(time.UTC))
	if err != nil {
		log.Fatal(err)
	}
	ran, done := context.WithCancel(context.Background())
	defer done()
	_, err = scheduler.NewJob(gocron.CronJob("* * * * * *", true), gocron.NewTask(func() { done() }))
	if err != nil {
		log.Fatal(err)
	}
	scheduler.Start()
	defer elector.Close() // runs after Shutdown
	defer scheduler.Shutdown()

	handlers := status.ForElector(elector)
	mux := http.NewServeMux()
	mux.Handle("/leader", handlers.Page())
	mux.Handle("/metrics", handlers.Metrics())
	mux.Handle("/healthz", handlers.Health())

	// A service would pass mux to its http.Server. This example prints a metric after the first run.
	<-ran.Done()
	w := httptest.NewRecorder()
	mux.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	fmt.Println(regexp.MustCompile(`quorumlock_election_leading\{.+`).FindString(w.Body.String()))
	// Output: quorumlock_election_leading{quorumlock_election_name="cron"} 1
}
