package main

import "github.com/quorumlock/quorumlock/redlock"

func init() {
	setJoining = func(config *redlock.Config, joining []string) { config.Joining = joining }
}
