package otelquorumlock_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/go-co-op/gocron/v2"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/otelquorumlock"
)

// This example connects all four parts: Locks, Watch, Ticks and Run.
func Example() {
	tracers := sdktrace.NewTracerProvider()
	telemetry, err := otelquorumlock.New(otelquorumlock.WithTracerProvider(tracers))
	if err != nil {
		log.Fatal(err)
	}
	nodes := redlocktest.Start(nil, 3) // a service calls redlock.New
	defer nodes.Close()
	client, err := nodes.Client(redlock.Config{Observer: telemetry.Locks(), NodeTimeout: 2 * time.Second})
	if err != nil {
		log.Fatal(err)
	}
	watch, err := telemetry.Watch(client)
	if err != nil {
		log.Fatal(err)
	}
	defer watch.Unregister()
	scheduler, err := schedule.New(client, schedule.WithObserver(telemetry.Ticks()))
	if err != nil {
		log.Fatal(err)
	}
	defer scheduler.Shutdown(context.Background())

	traced := make(chan bool, 1)
	_, err = scheduler.Add("invoices", gocron.CronJob("* * * * * *", true),
		telemetry.Run(func(ctx context.Context, _ schedule.Tick) error {
			select {
			case traced <- trace.SpanFromContext(ctx).IsRecording():
			default:
			}
			return nil
		}))
	if err != nil {
		log.Fatal(err)
	}
	scheduler.Start()
	fmt.Println("the run has a span:", <-traced)
	// Output: the run has a span: true
}
