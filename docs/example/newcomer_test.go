//go:build unix

package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// How long the README's program may take on a busy machine.
const (
	firstRun = time.Minute      // from its start, on a Redis that is new
	ending   = 40 * time.Second // after one Ctrl-C; less than the minute that a run would go on for
	atOnce   = 4 * time.Second  // after the second; less than the program waits for its runs
)

// A reader with an empty folder types the README's commands and gets what it says. The library comes
// from a git repository, as it does from its address; only that the repository is on this machine.
func TestTheReadmeWorksAsTyped(t *testing.T) {
	t.Parallel()
	nodes := redisproc.ForTest(t, 4)
	before, after, program := readReadme(t)
	dir, env := t.TempDir(), newcomer(t)
	sh(t, dir, env, before)
	folder := filepath.Join(dir, "invoices")
	save(t, folder, program)
	sh(t, folder, env, after)
	sh(t, folder, env, "go list -export .") // compiles once what the programs below would side by side

	t.Run("the first run comes, and the log says what goes on", func(t *testing.T) {
		t.Parallel()
		p := start(t, folder, env, on(t, program, nodes[0]))
		began := time.Now()
		p.want(t, firstRun, "node is new or restarted")
		p.want(t, firstRun-time.Since(began), "sending the invoices")
		p.interrupt(t)
		p.wantEnd(t, ending)
	})
	t.Run("without a Redis it says so", func(t *testing.T) {
		t.Parallel()
		if err := nodes[3].Kill(); err != nil {
			t.Fatal(err)
		}
		p := start(t, folder, env, on(t, program, nodes[3]))
		p.want(t, firstRun, "connection refused")
		p.interrupt(t)
		p.wantEnd(t, ending)
	})
	endless := strings.Replace(program, "return ctx.Err()", "time.Sleep(time.Minute)\n\treturn nil", 1)
	t.Run("one Ctrl-C ends it while a run does not want to end", func(t *testing.T) {
		t.Parallel()
		p := start(t, folder, env, on(t, endless, nodes[1]))
		p.want(t, firstRun, "sending the invoices")
		p.interrupt(t)
		p.wantEnd(t, ending)
	})
	t.Run("a second Ctrl-C ends it at once", func(t *testing.T) {
		t.Parallel()
		// It says when it has seen the first one.
		p := start(t, folder, env, on(t, strings.Replace(endless, "\tstop() //", "\tstop()\n\tlog.Print(\"stopping\") //", 1), nodes[2]))
		p.want(t, firstRun, "sending the invoices")
		p.interrupt(t)
		p.want(t, ending, "stopping")
		p.interrupt(t)
		p.wantEnd(t, atOnce)
	})
}

// readReadme returns the commands before and after the program is saved, and the program.
func readReadme(t *testing.T) (before, after, program string) {
	t.Helper()
	readme, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile("(?s)\n(    mkdir .*?)    # save .*? as main.go\n(.*?)    go run .\n.*?```go\n(package main.*?)```\n").
		FindStringSubmatch(string(readme))
	if found == nil {
		t.Fatal("README.md does not have the commands and the program")
	}
	return found[1], found[2], found[3]
}

// newcomer returns the environment of somebody who has never had the library: a module cache of
// their own, and git, which finds this checkout at the library's address. Everything else comes
// from the cache of this machine, if it is there.
func newcomer(t *testing.T) []string {
	t.Helper()
	repository := filepath.Join(t.TempDir(), "quorumlock")
	commit(t, repository)
	out, err := exec.Command("go", "env", "GOMODCACHE", "GOPROXY").Output()
	if err != nil {
		t.Fatal(err)
	}
	known := strings.Split(string(out), "\n")
	env := append(os.Environ(), "GOWORK=off", "GOTOOLCHAIN=local", "GOSUMDB=off",
		"GOMODCACHE="+t.TempDir(), "GOFLAGS=-modcacherw -trimpath", // -trimpath: built once, not once a folder
		"GOPROXY=file://"+filepath.ToSlash(known[0])+"/cache/download,"+known[1],
		"GOPRIVATE=github.com/quorumlock/*")
	return append(env, gitSettings(
		"url.file://"+repository+".insteadOf", "https://github.com/quorumlock/quorumlock",
		"protocol.allow", "never", "protocol.file.allow", "always")...)
}

// gitSettings returns settings of git as variables: name, value, name, value ...
func gitSettings(pairs ...string) []string {
	env := []string{fmt.Sprintf("GIT_CONFIG_COUNT=%d", len(pairs)/2)}
	for i := 0; i < len(pairs); i += 2 {
		env = append(env, fmt.Sprintf("GIT_CONFIG_KEY_%d=%s", i/2, pairs[i]),
			fmt.Sprintf("GIT_CONFIG_VALUE_%d=%s", i/2, pairs[i+1]))
	}
	return env
}

// commit makes a repository of the files as they are now, committed or not.
func commit(t *testing.T, repository string) {
	t.Helper()
	if err := os.Mkdir(repository, 0o700); err != nil {
		t.Fatal(err)
	}
	sh(t, filepath.Join("..", ".."), append(os.Environ(), "TO="+repository),
		`git ls-files -z --cached --others --exclude-standard --deduplicate |
			while IFS= read -r -d '' file; do [ ! -e "$file" ] || printf '%s\0' "$file"; done |
			tar -c --null --files-from=- | tar -x -C "$TO"`)
	// With a fixed date the same files are the same version, which the build cache may have.
	sh(t, repository, append(os.Environ(), gitSettings("user.name", "test", "user.email", "test@localhost")...),
		`export GIT_{AUTHOR,COMMITTER}_DATE=2020-01-01T00:00:00Z
		git init -q && git add --all && git commit -q -m all`)
}

func sh(t *testing.T, dir string, env []string, commands string) {
	t.Helper()
	cmd := exec.Command("bash", "-e", "-o", "pipefail", "-c", commands)
	cmd.Dir, cmd.Env = dir, env
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s\n%v\n%s", commands, err, out)
	}
}

func save(t *testing.T, dir, program string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, "main.go"), []byte(program), 0o600); err != nil {
		t.Fatal(err)
	}
}

// on puts the address of a node into the program.
func on(t *testing.T, program string, node *redisproc.Node) string {
	t.Helper()
	if strings.Count(program, "127.0.0.1:6379") != 1 {
		t.Fatal("the program does not have the address 127.0.0.1:6379 once")
	}
	return strings.Replace(program, "127.0.0.1:6379", node.Addr(), 1)
}

// A running is a program that "go run" started, with what it prints.
type running struct {
	cmd   *exec.Cmd
	lines chan string
	all   strings.Builder
}

// start runs a program in a folder like the first one, and waits until it is compiled and prints
// something.
func start(t *testing.T, like string, env []string, program string) *running {
	t.Helper()
	dir := t.TempDir()
	sh(t, like, env, "cp go.mod go.sum "+dir)
	save(t, dir, program)
	p := &running{cmd: exec.Command("go", "run", "."), lines: make(chan string, 1000)}
	p.cmd.Dir, p.cmd.Env = dir, env
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // as a shell does
	r, w := io.Pipe()
	p.cmd.Stdout, p.cmd.Stderr = w, w
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		for lines := bufio.NewScanner(r); lines.Scan(); {
			p.lines <- lines.Text()
		}
		close(p.lines)
	}()
	ended := make(chan struct{})
	go func() {
		_ = p.cmd.Wait() // until nobody in the group has the pipe; how it ended does not matter
		close(ended)
		w.Close()
	}()
	t.Cleanup(func() {
		select {
		case <-ended:
		default:
			_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL)
		}
		for range p.lines {
		}
	})
	p.want(t, 8*time.Minute, "") // a busy machine compiles slowly
	return p
}

// want waits for a line that has the text.
func (p *running) want(t *testing.T, most time.Duration, text string) {
	t.Helper()
	began, timer := time.Now(), time.NewTimer(most)
	defer timer.Stop()
	for {
		select {
		case line, more := <-p.lines:
			if !more {
				t.Fatalf("it ended before it printed %q:\n%s", text, p.all.String())
			}
			p.all.WriteString(line + "\n")
			if strings.Contains(line, text) {
				t.Logf("after %v: %s", time.Since(began).Round(time.Millisecond), line)
				return
			}
		case <-timer.C:
			t.Fatalf("no line with %q within %v:\n%s", text, most, p.all.String())
		}
	}
}

// interrupt is Ctrl-C: the terminal sends the signal to go run and to the program.
func (p *running) interrupt(t *testing.T) {
	t.Helper()
	if err := syscall.Kill(-p.cmd.Process.Pid, syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
}

func (p *running) wantEnd(t *testing.T, most time.Duration) {
	t.Helper()
	began, timer := time.Now(), time.NewTimer(most)
	defer timer.Stop()
	for {
		select {
		case line, more := <-p.lines:
			if !more {
				t.Logf("ended after %v:\n%s", time.Since(began).Round(time.Millisecond), p.all.String())
				return
			}
			p.all.WriteString(line + "\n")
		case <-timer.C:
			t.Fatalf("still there %v after the signal:\n%s", most, p.all.String())
		}
	}
}
