// Command record makes the directory of a release in internal/testing/promise/testdata, from the
// commit or tag that is its argument: its exported API, its surface, and what a service of that
// release leaves on three nodes when it dies. It needs git and redis-server, and takes two to three
// minutes. Run it in the root of the repository.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/quorumlock/quorumlock/internal/testing/promise"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

const here = "internal/testing/promise"

func main() {
	log.SetFlags(0)
	log.SetPrefix("make promise: ")
	if len(os.Args) != 2 || os.Args[1] == "" {
		log.Fatal("name the release, a commit or tag: make promise RELEASE=v1.2.3")
	}
	if err := record(os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

// record leaves nothing behind if it fails, and never changes what is there.
func record(release string) error {
	dir := filepath.Join(here, "testdata", release)
	if _, err := os.Stat(dir); err == nil {
		return fmt.Errorf("%s is there already, and what was released does not change", dir)
	}
	work, err := os.MkdirTemp("", "quorumlock-promise-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	checkout, made := filepath.Join(work, "checkout"), filepath.Join(work, "made")
	if err := errors.Join(os.Mkdir(checkout, 0o700), os.Mkdir(made, 0o700)); err != nil {
		return err
	}
	if err := extract(release, checkout); err != nil {
		return err
	}
	program := filepath.Join(work, "program")
	if err := promise.Outside(program, checkout, here); err != nil {
		return err
	}
	if err := writeAPI(release, program, made); err != nil {
		return err
	}
	if err := writeSurface(checkout, program, made); err != nil {
		return err
	}
	if err := writeData(program, made); err != nil {
		return err
	}
	if err := os.CopyFS(dir, os.DirFS(made)); err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	log.Print("made ", dir)
	return nil
}

// extract puts the files of a release into a directory.
func extract(release, checkout string) error {
	archive := checkout + ".tar"
	for _, args := range [][]string{
		{"git", "archive", "--output", archive, release},
		{"tar", "-xf", archive, "-C", checkout},
	} {
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w\n%s", strings.Join(args, " "), err, out)
		}
	}
	return nil
}

func writeAPI(release, program, made string) error {
	things, err := promise.API(program)
	if err != nil {
		return err
	}
	var lines strings.Builder
	for _, thing := range things {
		lines.WriteString(thing.Line + "\n")
	}
	names, err := promise.Names(release, things)
	if err != nil {
		return err
	}
	return errors.Join(
		os.WriteFile(filepath.Join(made, "api.txt"), []byte(lines.String()), 0o644),
		os.WriteFile(filepath.Join(made, "names.go"), names, 0o644))
}

func writeSurface(checkout, program, made string) error {
	programs, err := promise.Build(program)
	if err != nil {
		return err
	}
	ctx := context.Background()
	nodes, err := redisproc.Start(ctx, 4)
	if err != nil {
		return err
	}
	defer nodes.Close()
	lines, err := promise.Surface(ctx, checkout, programs, nodes)
	if err != nil {
		return err
	}
	text := strings.Join(lines, "\n") + "\n"
	return os.WriteFile(filepath.Join(made, "surface.txt"), []byte(text), 0o644)
}

// writeData lets a service of the release die on three nodes, and keeps what these have.
func writeData(program, made string) error {
	if err := promise.Go(program, "build", "-o", "service", "."); err != nil {
		return err
	}
	ctx := context.Background()
	nodes, err := redisproc.Start(ctx, 3)
	if err != nil {
		return err
	}
	defer nodes.Close()
	log.Print("waits for a tick, at the next full minute after the nodes vote")
	service := exec.Command(filepath.Join(program, "service"), nodes.Addrs()...)
	service.Stderr = os.Stderr
	record, err := service.Output()
	if err != nil {
		return fmt.Errorf("the service: %w", err)
	}
	for i, node := range nodes {
		if _, err := node.Do(ctx, "save"); err != nil {
			return err
		}
		data, err := os.ReadFile(filepath.Join(node.Dir(), "dump.rdb"))
		if err != nil {
			return err
		}
		name := filepath.Join(made, fmt.Sprintf("node-%d.rdb", i+1))
		if err := os.WriteFile(name, data, 0o644); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(made, "record.json"), record, 0o644)
}
