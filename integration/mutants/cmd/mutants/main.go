// Command mutants removes one rule of the product at a time and runs the test that must then fail.
// Run it in integration. Arguments select mutants by words in their names; the default is
// all mutants. The exit status is 1 if a mutant was not caught.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"

	"github.com/quorumlock/quorumlock/integration/mutants"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	all := mutants.All
	if len(os.Args) > 1 {
		all = named(os.Args[1:])
	}
	if len(all) == 0 {
		fmt.Fprintln(os.Stderr, "mutants: no mutant of that name")
		os.Exit(2)
	}
	if err := mutants.Run(ctx, "..", all, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// named returns the mutants whose names contain all the words.
func named(words []string) (some []mutants.Mutant) {
	for _, m := range mutants.All {
		if !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(m.Name, w) }) {
			some = append(some, m)
		}
	}
	return some
}
