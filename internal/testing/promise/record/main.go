// Command record adds a release to internal/testing/promise/testdata. Its arguments are the version
// and, if the version has no tag, its commit. It records the release's exported API, its
// operator-facing names (surface.txt), and the data that a crashed service leaves on three nodes.
// It fails if the release lacks a line of the recorded API or surface. It needs git and
// redis-server and takes two to three minutes. Run it in the root of the repository.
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

	"github.com/quorumlock/quorumlock/internal/testing/hermetic"
	"github.com/quorumlock/quorumlock/internal/testing/promise"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

const here = "internal/testing/promise"

func main() {
	hermetic.UnsetCommandVariables()
	log.SetFlags(0)
	log.SetPrefix("make promise: ")
	if len(os.Args) < 2 || len(os.Args) > 3 || !strings.HasPrefix(os.Args[1], "v") {
		log.Fatal("name the version: make promise RELEASE=v1.2.3, with COMMIT=... if it has no tag")
	}
	if err := record(os.Args[1], os.Args[len(os.Args)-1]); err != nil {
		log.Fatal(err)
	}
}

// record adds a release to testdata. It never changes the directory of an existing release.
func record(release, commit string) error {
	testdata := filepath.Join(here, "testdata")
	dir := filepath.Join(testdata, release)
	if _, err := os.Stat(dir); err == nil {
		return fmt.Errorf("%s already exists; a recorded release must not change", dir)
	}
	work, err := os.MkdirTemp("", "quorumlock-promise-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	checkout, staging := filepath.Join(work, "checkout"), filepath.Join(work, "made")
	if err := errors.Join(os.Mkdir(checkout, 0o700), os.Mkdir(staging, 0o700)); err != nil {
		return err
	}
	if err := extract(commit, checkout); err != nil {
		return err
	}
	program := filepath.Join(work, "program")
	if err := promise.NewUserModule(program, checkout, here); err != nil {
		return err
	}
	if err := writeAPI(program, staging); err != nil {
		return err
	}
	if err := writeSurface(checkout, program, staging); err != nil {
		return err
	}
	if err := writeData(program, staging); err != nil {
		return err
	}
	if err := publish(staging, testdata, release); err != nil {
		return err
	}
	log.Print("made ", dir)
	return nil
}

// extract puts the files of a commit into a directory.
func extract(commit, checkout string) error {
	archive := checkout + ".tar"
	for _, args := range [][]string{
		{"git", "archive", "--output", archive, commit},
		{"tar", "-xf", archive, "-C", checkout},
	} {
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w\n%s", strings.Join(args, " "), err, out)
		}
	}
	return nil
}

func writeAPI(program, staging string) error {
	lines, err := promise.API(program)
	if err != nil {
		return err
	}
	text := strings.Join(lines, "\n") + "\n"
	return os.WriteFile(filepath.Join(staging, "api.txt"), []byte(text), 0o644)
}

func writeSurface(checkout, program, staging string) error {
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
	return os.WriteFile(filepath.Join(staging, "surface.txt"), []byte(text), 0o644)
}

// writeData runs a service of the release on three nodes until it exits without cleanup, and saves
// the nodes' data.
func writeData(program, staging string) error {
	if err := promise.Go(program, "build", "-o", "service", "."); err != nil {
		return err
	}
	ctx := context.Background()
	nodes, err := redisproc.Start(ctx, 3)
	if err != nil {
		return err
	}
	defer nodes.Close()
	log.Print("waiting for a tick at the first full minute after the nodes start voting")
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
		name := filepath.Join(staging, fmt.Sprintf("node-%d.rdb", i+1))
		if err := os.WriteFile(name, data, 0o644); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(staging, "record.json"), record, 0o644)
}
