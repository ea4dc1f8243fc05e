// This service is only built, for the size of its binary. .ci/bench adds one of the other files.
package main

import (
	"log"
	"net/http"

	"github.com/go-co-op/gocron/v2"
	"github.com/redis/go-redis/v9"
)

func main() {
	s := newScheduler(redis.NewClient(&redis.Options{Addr: "127.0.0.1:6379"}))
	must(s.NewJob(gocron.CronJob("* * * * *", false), gocron.NewTask(func() {}),
		gocron.WithName("job")))
	s.Start()
	log.Fatal(http.ListenAndServe("127.0.0.1:0", nil))
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
