// Command program is a service that uses the library from outside its module. It takes locks and
// runs ticks on the three nodes whose addresses it is given, and then exits without cleanup. A
// newer version must be able to use the data that it leaves behind. It prints what the tests need
// to know about that data.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"log/slog"
	"net"
	"os"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// A Record is what the tests need to know about the data.
type Record struct {
	Tick   time.Time         // stored for the jobs "mails" and "copies"
	Handle string            // of the lock "handed over"
	Tokens map[string]uint64 // the last fencing token of each lock, job and lease

	EvictedToken uint64 // of the lock "evicted"; 0 before stored format 11

	GocronTick time.Time // stored for the jobs of the gocron program

	Jobs      []schedule.JobRecord             // as the release read them
	Histories map[string][]schedule.TickRecord // by job
}

// names are the node addresses that the clients use, whatever the real ports are, because a handle
// contains the addresses.
var names = []string{"127.0.0.11:6379", "127.0.0.12:6379", "127.0.0.13:6379"}

// connect returns a client for the nodes at three addresses.
func connect(addrs []string, identity string) (*redlock.Client, error) {
	var nodes []redis.UniversalClient
	for i, addr := range addrs {
		nodes = append(nodes, redis.NewClient(&redis.Options{
			Addr: names[i],
			Dialer: func(ctx context.Context, _, _ string) (net.Conn, error) {
				return (&net.Dialer{}).DialContext(ctx, "tcp", addr)
			},
		}))
	}
	return redlock.New(redlock.Config{Redis: nodes, Identity: identity,
		NodeTimeout: 2 * time.Second, // the machine may be busy
		Logger:      slog.New(slog.DiscardHandler)})
}

func main() {
	if len(os.Args) != 1+len(names) {
		log.Fatalf("want the addresses of %d nodes", len(names))
	}
	r, err := leave(context.Background(), os.Args[1:])
	if err != nil {
		log.Fatal(err)
	}
	if err := json.NewEncoder(os.Stdout).Encode(r); err != nil {
		log.Fatal(err)
	}
	os.Exit(0) // without releasing anything
}

func leave(ctx context.Context, addrs []string) (*Record, error) {
	client, err := connect(addrs, "gone")
	if err != nil {
		return nil, err
	}
	if _, err := client.Lock(ctx, "first"); err != nil { // waits for the quarantine of new nodes
		return nil, err
	}
	r := &Record{Tokens: map[string]uint64{}}
	if err := leaveDeletedCounter(ctx, client, r); err != nil {
		return nil, err
	}
	if err := leaveGocronRuns(ctx, client, r); err != nil {
		return nil, err
	}
	if err := leaveCheckpointedTicks(ctx, client); err != nil {
		return nil, err
	}
	if err := leaveRows(ctx, client); err != nil {
		return nil, err
	}
	if err := leaveTicks(ctx, client, r); err != nil {
		return nil, err
	}
	if err := leaveLease(ctx, client, r); err != nil {
		return nil, err
	}
	if err := leaveLocks(ctx, client, r); err != nil {
		return nil, err
	}
	if err := leaveSpare(ctx, addrs, r); err != nil {
		return nil, err
	}
	for _, identity := range []string{"waits", "waits, too"} {
		waiter, err := connect(addrs, identity)
		if err != nil {
			return nil, err
		}
		go func() { _, _ = waiter.Lock(ctx, "held") }()
	}
	// Wait until both clients are in the queue and every node has caught up with the majority.
	time.Sleep(time.Second)
	return r, readHistories(ctx, client, r)
}

func readHistories(ctx context.Context, client *redlock.Client, r *Record) (err error) {
	if r.Jobs, err = schedule.ReadJobs(ctx, client); err != nil {
		return err
	}
	r.Histories = map[string][]schedule.TickRecord{}
	for _, job := range r.Jobs {
		history, err := schedule.ReadHistory(ctx, client, job.Name)
		if err != nil {
			return err
		}
		r.Histories[job.Name] = history.Ticks
	}
	return nil
}

// addHistories adds jobs that each leave several successful, failed or skipped ticks, and a yearly
// job that is listed without a tick.
func addHistories(scheduler *schedule.Scheduler) error {
	often := gocron.CronJob("*/10 * * * * *", true)
	succeed := func(context.Context, schedule.Tick) error { return nil }
	_, done := scheduler.Add("orders", often, succeed, schedule.WithAttempts(3))
	_, failed := scheduler.Add("reports", often,
		func(context.Context, schedule.Tick) error { return errors.New("disk full") },
		schedule.WithCatchUp(3, time.Hour))
	_, skipped := scheduler.Add("slow", often,
		func(context.Context, schedule.Tick) error { time.Sleep(15 * time.Second); return nil })
	_, yearly := scheduler.Add("yearly", gocron.CronJob("0 3 LW 7 *", false), succeed)
	_, paused := scheduler.Add(pausedJob, often, succeed)
	return errors.Join(done, failed, skipped, yearly, paused)
}

// leaveTicks waits for a tick of three jobs. One run never ends, so its run lock stays.
func leaveTicks(ctx context.Context, client *redlock.Client, r *Record) error {
	scheduler, err := schedule.New(client)
	if err != nil {
		return err
	}
	ran := make(chan schedule.Tick)
	for name, overlap := range map[string]schedule.Overlap{
		"mails": schedule.OverlapSkip, "copies": schedule.OverlapAllow, "endless": schedule.OverlapSkip,
	} {
		_, err := scheduler.Add(name, gocron.CronJob("* * * * *", false),
			func(_ context.Context, tick schedule.Tick) error {
				ran <- tick
				if name == "endless" {
					select {}
				}
				return nil
			}, schedule.WithOverlap(overlap))
		if err != nil {
			return err
		}
	}
	if err := addHistories(scheduler); err != nil {
		return err
	}
	for time.Now().Second() > 25 { // the histories need half a minute before the tick
		time.Sleep(time.Second)
	}
	scheduler.Start()
	if err := leaveActions(ctx, client); err != nil {
		return err
	}
	for range 3 {
		tick := <-ran
		r.Tick, r.Tokens[tick.Job] = tick.At, tick.Token
	}
	return nil
}

func leaveLease(ctx context.Context, client *redlock.Client, r *Record) error {
	elector, err := schedule.NewElector(client, "leader")
	if err != nil {
		return err
	}
	if err := lead(ctx, elector); err != nil {
		return err
	}
	leader, err := elector.Leader(ctx)
	r.Tokens["leader"] = leader.Token
	return err
}

// lead waits until this process is the leader.
func lead(ctx context.Context, elector *schedule.Elector) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return retry(ctx, func() error { return elector.IsLeader(ctx) })
}

func leaveLocks(ctx context.Context, client *redlock.Client, r *Record) error {
	locks := map[string]*redlock.Lock{}
	for _, name := range []string{"held", "freed", "handed over"} {
		lock, err := client.TryLock(ctx, name)
		if err != nil {
			return err
		}
		locks[name], r.Tokens[name] = lock, lock.Token()
	}
	if err := locks["freed"].Unlock(ctx); err != nil {
		return err
	}
	var err error
	r.Handle, err = locks["handed over"].Detach()
	return err
}

// leaveDeletedCounter uses a name, and waits until no node has its fencing counter.
func leaveDeletedCounter(ctx context.Context, client *redlock.Client, r *Record) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	err := client.Do(ctx, "idle", func(_ context.Context, lock *redlock.Lock) error {
		r.Tokens["idle"] = lock.Token()
		return nil
	}, redlock.WithMaxWait(30*time.Second))
	if err != nil {
		return err
	}
	return retry(ctx, func() error {
		status, err := client.Inspect(ctx, "idle")
		if err == nil && status.Token != 0 {
			return errors.New("the counter of an idle name was not deleted")
		}
		return err
	})
}
