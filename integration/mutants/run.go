package mutants

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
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
	scratch, err := os.MkdirTemp("", "mutants")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	r := runner{root: root, scratch: scratch, shared: newSharedBuild(root, all), progress: progress,
		total: len(all), steps: map[string]func() error{}}
	if err := r.compileShared(ctx); err != nil {
		return err
	}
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
	fmt.Fprintf(progress, "%d of %d mutants caught\n", r.caught, r.total)
	return errors.Join(append(errs, ctx.Err())...)
}

// A runner holds the state that the workers of one Run share.
type runner struct {
	root    string
	scratch string // directory for the sources and the test binaries of the shared build
	shared  *sharedBuild
	overlay string // of the shared build
	total   int

	mu       sync.Mutex // guards the fields below
	progress io.Writer
	done     int
	caught   int
	steps    map[string]func() error // see once
}

// compileShared writes the sources of the shared build, and compiles its packages. A mutant with a
// type error would break the tests of all others, so it ends the run at once.
func (r *runner) compileShared(ctx context.Context) error {
	files, err := r.shared.files()
	if err != nil {
		return err
	}
	if r.overlay, err = writeOverlay(r.scratch, files); err != nil {
		return err
	}
	for _, path := range slices.Sorted(maps.Keys(files)) {
		if dir, name := filepath.Split(path); name == selectorFile {
			output, ok := run(ctx, dir, nil, "go", "build", "-overlay", r.overlay, "-o", os.DevNull)
			if !ok {
				return fmt.Errorf("a mutant does not compile:\n%s", output)
			}
		}
	}
	return nil
}

// try returns an error unless the mutant is caught.
func (r *runner) try(ctx context.Context, m *Mutant) error {
	began := time.Now()
	result := Broken
	err := r.baseline(ctx, m)
	if err == nil {
		var output string
		if result, output = r.test(ctx, m); result != Caught {
			err = r.saveOutput(m.Name, output)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.done++
	fmt.Fprintf(r.progress, "%3d/%d  %-8s  %6.1fs  %s: %s\n", r.done, r.total, result,
		time.Since(began).Seconds(), m.Name, m.Rule)
	if err != nil {
		return fmt.Errorf("%s: %v\n%w\nrepeat: go -C integration run ./mutants/cmd/mutants %q",
			m.Name, result, err, m.Name)
	}
	r.caught++
	return nil
}

// test runs the test against the mutant, and returns the result and the test's output.
func (r *runner) test(ctx context.Context, m *Mutant) (Result, string) {
	if !r.shared.members[m.Name] {
		return m.tryAlone(ctx, r.root)
	}
	env := append([]string{selector + "=" + m.Name}, m.Env...)
	output, passed := run(ctx, m.dir(r.root), env, r.binary(m), m.testFlags()...)
	return classify(output, passed), output
}

// binary returns the path of the shared build's binary that has the mutant's test.
func (r *runner) binary(m *Mutant) string {
	return filepath.Join(r.scratch, notInFileName.ReplaceAllString(m.Package, "-")+".test")
}

// baseline returns an error unless the mutant's test passes while no mutant is active.
func (r *runner) baseline(ctx context.Context, m *Mutant) error {
	binary := r.binary(m)
	err := r.once(binary, func() error {
		args := []string{"test", "-vet=off", "-overlay", r.overlay, "-c", "-o", binary, "."}
		if output, ok := run(ctx, m.dir(r.root), nil, "go", args...); !ok {
			return fmt.Errorf("%s does not compile:\n%w", m.Package, r.saveOutput(m.Name, output))
		}
		return nil
	})
	if err != nil {
		return err
	}
	test := fmt.Sprint(m.Package, " ", m.Run, " ", m.Env)
	return r.once(test, func() error {
		output, passed := run(ctx, m.dir(r.root), m.Env, binary, m.testFlags()...)
		if classify(output, passed) != Survived {
			return fmt.Errorf("%s does not pass without the mutant:\n%w", test,
				r.saveOutput("baseline "+m.Name, output))
		}
		return nil
	})
}

// once runs step unless a step with the same key has run, and returns the error of the first.
func (r *runner) once(key string, step func() error) error {
	r.mu.Lock()
	if r.steps[key] == nil {
		r.steps[key] = sync.OnceValue(step)
	}
	first := r.steps[key]
	r.mu.Unlock()
	return first()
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
