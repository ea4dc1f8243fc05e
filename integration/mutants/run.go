package mutants

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"sync"
	"time"
)

// Run tries the mutants, one on each processor, and writes a line for each to progress. A mutant
// counts as caught only if its test passes without it. The error names the other mutants, and
// for each a file in out/mutants that has the whole output of go test.
func Run(ctx context.Context, root string, all []Mutant, progress io.Writer) error {
	root, err := filepath.Abs(root)
	if err != nil {
		return err
	}
	r := runner{root: root, progress: progress, total: len(all), baselines: map[string]baseline{}}
	slots := make(chan struct{}, runtime.GOMAXPROCS(0))
	errs := make([]error, len(all))
	var running sync.WaitGroup
	for i := 0; i < len(all) && ctx.Err() == nil; i++ {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			errs[i] = r.try(ctx, &all[i])
		})
	}
	running.Wait()
	return errors.Join(append(errs, ctx.Err())...)
}

// A baseline runs a test on the unchanged code, once, and returns an error unless it passes.
type baseline func() error

// A runner holds the state that the workers of one Run share.
type runner struct {
	root  string
	total int

	mu        sync.Mutex // guards the fields below
	progress  io.Writer
	done      int
	baselines map[string]baseline // by package, pattern and environment
}

// try returns an error unless the mutant is caught.
func (r *runner) try(ctx context.Context, m *Mutant) error {
	began := time.Now()
	result := Broken
	err := r.baseline(ctx, m)()
	if err == nil {
		var output string
		if result, output = m.Try(ctx, r.root); result != Caught {
			err = r.saveOutput(m.Name, output)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.done++
	fmt.Fprintf(r.progress, "%3d/%d  %-8s  %6.1fs  %s: %s\n", r.done, r.total, result,
		time.Since(began).Seconds(), m.Name, m.Rule)
	if err != nil {
		return fmt.Errorf("%s: %v\n%w", m.Name, result, err)
	}
	return nil
}

// baseline returns the baseline of the mutant's test.
func (r *runner) baseline(ctx context.Context, m *Mutant) baseline {
	r.mu.Lock()
	defer r.mu.Unlock()
	test := fmt.Sprint(m.Package, " ", m.Run, " ", m.Env)
	if r.baselines[test] == nil {
		r.baselines[test] = sync.OnceValue(func() error {
			if result, output := m.test(ctx, r.root); result != Survived {
				return fmt.Errorf("%s does not pass without the mutant:\n%w", test,
					r.saveOutput("baseline "+m.Name, output))
			}
			return nil
		})
	}
	return r.baselines[test]
}

// notInFileName matches what a log's file name leaves out of a mutant's name.
var notInFileName = regexp.MustCompile(`\W+`)

// saveOutput writes a test's output to a new file, so that a later run does not overwrite a rare
// failure. It returns an error with the end of the output and the path of the file.
func (r *runner) saveOutput(name, output string) error {
	dir := filepath.Join(r.root, "out", "mutants")
	stamp := time.Now().Format("-20060102-150405.000")
	path := filepath.Join(dir, notInFileName.ReplaceAllString(name, "-")+stamp+".log")
	err := os.MkdirAll(dir, 0o755)
	if err == nil {
		err = os.WriteFile(path, []byte(output), 0o644)
	}
	if err != nil {
		return fmt.Errorf("%s\ncannot save this output: %w", output, err)
	}
	return fmt.Errorf("%s\nthe whole output is in %s", tail(output), path)
}

// tail returns the end of a long output.
func tail(text string) string {
	const limit = 2000
	if len(text) > limit {
		return "..." + text[len(text)-limit:]
	}
	return text
}
