package oracle

import (
	"errors"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"iter"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

func TestEachOptionOfGocronIsUsed(t *testing.T) {
	t.Parallel()
	used := make(map[string]bool)
	for call := range nodesOf[*ast.CallExpr](".", must(build.ImportDir(".", 0)).TestGoFiles) {
		used[types.ExprString(call.Fun)] = true
	}
	options := optionsOfGocron()
	if len(options) < 40 {
		t.Fatalf("found only these options in gocron's source: %q", options)
	}
	for _, name := range options {
		if !used[name] {
			t.Errorf("no program uses %s: decide what it means on several replicas, and draw it", name)
		}
	}
}

// optionsOfGocron returns the functions that create an option, a listener or a job definition.
func optionsOfGocron() (names []string) {
	optionType := regexp.MustCompile(`(Option|Listener|Definition)$`)
	source := must(build.ImportDir(sourceOfGocron(), 0))
	for f := range nodesOf[*ast.FuncDecl](source.Dir, source.GoFiles) {
		if f.Recv == nil && f.Name.IsExported() && f.Type.Results != nil &&
			optionType.MatchString(types.ExprString(f.Type.Results.List[0].Type)) {
			names = append(names, "gocron."+f.Name.Name)
		}
	}
	return names
}

// sourceOfGocron returns the directory of the gocron that this test was built with. build.Import
// would find the version in go.mod, even if -modfile has selected another.
func sourceOfGocron() string {
	f := runtime.FuncForPC(reflect.ValueOf(gocron.NewScheduler).Pointer())
	file, _ := f.FileLine(f.Entry())
	if !filepath.IsAbs(file) { // built with -trimpath
		cache := must(exec.Command("go", "env", "GOMODCACHE").Output())
		file = filepath.Join(strings.TrimSpace(string(cache)), file)
	}
	return filepath.Dir(file)
}

// nodesOf yields the syntax of one type in the given files.
func nodesOf[N ast.Node](dir string, files []string) iter.Seq[N] {
	return func(yield func(N) bool) {
		for _, name := range files {
			file := must(parser.ParseFile(token.NewFileSet(), filepath.Join(dir, name), nil, 0))
			for node := range ast.Preorder(file) {
				if n, ok := node.(N); ok && !yield(n) {
					return
				}
			}
		}
	}
}

// These options leave no program to compare.
func TestAnotherLockerOrAnElectorIsRefused(t *testing.T) {
	t.Parallel()
	locker := must(schedule.NewLocker(must(redlocktest.Start(t, 1).Client(redlock.Config{}))))
	for name, option := range map[string]gocron.SchedulerOption{
		"locker":  gocron.WithDistributedLocker(make(mutex, 1)),
		"elector": gocron.WithDistributedElector(struct{ gocron.Elector }{}),
	} {
		if _, err := locker.NewScheduler(option); !errors.Is(err, redlock.ErrInvalid) {
			t.Errorf("%s: got %v, want ErrInvalid", name, err)
		}
	}
}
