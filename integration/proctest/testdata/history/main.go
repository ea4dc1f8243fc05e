// Command history writes the history of a job as JSON. Its arguments are the job and the nodes. It
// must also compile with the last release.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

func main() {
	client, err := redlock.New(redlock.Config{Addrs: os.Args[2:], NodeTimeout: 2 * time.Second})
	check(err)
	history, err := schedule.ReadHistory(context.Background(), client, os.Args[1])
	check(err)
	check(json.NewEncoder(os.Stdout).Encode(history))
	check(client.Close())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
