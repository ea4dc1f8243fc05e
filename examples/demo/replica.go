package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/goredis"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

// replicaMode is the first argument of a process that is a replica.
const replicaMode = "replica"

// title names the service on the library's pages.
const title = "billing demo"

// ttl is short, so that the demo recovers quickly from a fault.
const ttl = 2 * time.Second

// ttlNote says so in the terminal and on the page. It has the lines of a terminal.
var ttlNote = []string{
	fmt.Sprintf("A lock outlives a dead replica by its TTL: here %v, not the default of %v.",
		ttl, redlock.DefaultTTL),
	fmt.Sprintf("With the default, recovery from a kill or a wipe takes about %d times as long,",
		redlock.DefaultTTL/ttl),
	"but a run keeps its lock through a longer stall.",
}

// replicaMain is the main function of a replica process.
func replicaMain(args []string) int {
	goredis.Mute() // go-redis would log every failed connection to a stopped node
	flags := flag.NewFlagSet(replicaMode, flag.ContinueOnError)
	name := flags.String("name", "", "")
	addrs := flags.String("addrs", "", "")
	store := flags.String("accounts", "", "")
	if err := flags.Parse(args); err != nil {
		return 2
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	go func() { // exit when the demo closes our standard input
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	if err := serve(ctx, *name, remoteStore(*store), strings.Split(*addrs, ",")); err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", *name, err)
		return 1
	}
	return 0
}

// serve serves the status page and runs the jobs, until ctx ends.
func serve(ctx context.Context, name string, store remoteStore, addrs []string) error {
	client, err := newClient(name, addrs)
	if err != nil {
		return err
	}
	defer client.Close()
	d := &recorder{out: os.Stdout}
	locker, err := schedule.NewLocker(client, schedule.WithLockerObserver(observe(d)))
	if err != nil {
		return err
	}
	pages := http.NewServeMux()
	pages.Handle("/", statusPage(locker, d))
	pages.HandleFunc("/leader", awaitElector) // until startElected adds its more specific pattern
	page, err := listen(pages)
	if err != nil {
		return err
	}
	defer page.Close()
	d.write(record{Kind: "page", Page: page.Addr})
	go probe(ctx, client, d)
	// Start the jobs only after the new nodes vote, or the most frequent job would miss a tick.
	if err := awaitNodes(ctx, client, name); err != nil {
		return err
	}
	stopShared, err := startShared(locker, d)
	if err != nil {
		return err
	}
	stopElected, err := startElected(client, d, pages)
	if err != nil {
		return errors.Join(err, stopShared())
	}
	stopBilling, err := startBilling(client, d, store, name)
	if err != nil {
		return errors.Join(err, stopElected(), stopShared())
	}
	d.write(record{Kind: "ready"})
	<-ctx.Done()
	return errors.Join(stopElected(), stopShared(), stopBilling())
}

// statusPage returns the library's page, which records the use of its buttons for the verdict.
func statusPage(locker *schedule.Locker, d *recorder) http.Handler {
	return status.ForLocker(locker).Page(status.WithTitle(title),
		status.WithControls(func(r *http.Request, action, job string) bool {
			if r.Method == http.MethodPost {
				d.write(record{Kind: "action", Job: job})
			}
			// The verdict would count a skipped tick as lost. The page offers to forget billing,
			// because the Locker does not have that job.
			return action != "skip" && action != "forget"
		}))
}

// awaitElector makes the browser try again, because the replica has no Elector yet.
func awaitElector(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Refresh", "1")
	http.Error(w, "waiting for the replica to join the election", http.StatusServiceUnavailable)
}

func newClient(name string, addrs []string) (*redlock.Client, error) {
	// Use the longest NodeTimeout that the TTL allows: a starting browser can starve the embedded
	// nodes of CPU.
	return redlock.New(redlock.Config{Addrs: addrs, TTL: ttl, NodeTimeout: ttl / 4, Identity: name,
		Logger: slog.New(slog.DiscardHandler)})
}

// awaitNodes waits until the nodes vote. A new node starts voting MaxTTL after the first contact.
func awaitNodes(ctx context.Context, client *redlock.Client, name string) error {
	lock, err := client.Lock(ctx, "demo: "+name+" is up")
	if err != nil {
		return err
	}
	_ = lock.Unlock(ctx) // can time out on a slow machine, and no other replica needs this lock
	return nil
}
