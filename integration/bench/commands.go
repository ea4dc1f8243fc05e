package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// clientCommands are the commands that clients send and scripts never call. INFO commandstats does
// not distinguish the two, so only these can be counted as sent. A library that sends a data
// command directly lists it in PlainCommands, and none of its scripts may call that command. CONFIG
// is left out because the benchmark itself sends it.
//
// quorumlock ends each pipeline that takes locks with HGET and INFO, for the restart guard. Scripts
// call HGET too, so each INFO is counted twice in its place.
var clientCommands = []string{"evalsha", "eval", "info", "ping", "hello", "subscribe",
	"unsubscribe", "pubsub", "client", "script"}

// commandStats maps a command to the number of calls on all nodes.
type commandStats map[string]int64

// parse adds one node's reply to INFO commandstats. A subcommand such as "client|tracking" counts
// toward its command.
func (c commandStats) parse(info string) error {
	for line := range strings.Lines(info) {
		name, rest, ok := strings.Cut(strings.TrimSpace(line), ":")
		name, isCommand := strings.CutPrefix(name, "cmdstat_")
		if !ok || !isCommand {
			continue
		}
		calls, _, _ := strings.Cut(strings.TrimPrefix(rest, "calls="), ",")
		n, err := strconv.ParseInt(calls, 10, 64)
		if err != nil {
			return fmt.Errorf("INFO commandstats, line %q: %w", line, err)
		}
		name, _, _ = strings.Cut(name, "|")
		c[name] += n
	}
	return nil
}

// sent returns the number of commands that clients sent. plain is the library's PlainCommands.
func (c commandStats) sent(plain []string) int64 {
	var n int64
	for name, calls := range c {
		if slices.Contains(clientCommands, name) || slices.Contains(plain, name) {
			n += calls
		}
	}
	return n + c["info"] // one HGET for each INFO
}

// resetCommandStats resets the nodes' command counters.
func resetCommandStats(ctx context.Context, nodes redisproc.Nodes) error {
	var errs []error
	for _, n := range nodes {
		_, err := n.Do(ctx, "CONFIG", "RESETSTAT")
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// readCommandStats returns the calls since resetCommandStats. A node counts the INFO that
// reads them only after replying, so it is not included.
func readCommandStats(ctx context.Context, nodes redisproc.Nodes) (commandStats, error) {
	all := commandStats{}
	for _, n := range nodes {
		reply, err := n.Do(ctx, "INFO", "commandstats")
		if err != nil {
			return nil, err
		}
		info, ok := reply.(string)
		if !ok {
			return nil, fmt.Errorf("INFO commandstats returned %T, want a string", reply)
		}
		if err := all.parse(info); err != nil {
			return nil, err
		}
	}
	return all, nil
}
