package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// A store is a directory that all replicas share. It takes the place of a database.
type store struct{ root *os.Root }

func openStore(dir string) (store, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return store{}, err
	}
	for _, name := range []string{"inbox", "orders", "invoices", "prices", "backups", "tmp"} {
		if err := root.MkdirAll(name, 0o750); err != nil {
			return store{}, errors.Join(err, root.Close())
		}
	}
	return store{root}, nil
}

func (s store) get(name string, value any) error {
	data, err := s.root.ReadFile(name)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, value)
}

func (s store) put(name string, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return s.write(name, append(data, '\n'))
}

// write replaces a file atomically, so that readers never see a partial file.
func (s store) write(name string, data []byte) error {
	draft := "tmp/" + rand.Text()
	defer s.root.Remove(draft)
	if err := s.root.WriteFile(draft, data, 0o640); err != nil {
		return err
	}
	return s.root.Rename(draft, name)
}

// each calls do for every file in dir, and continues after an error. It stops when ctx is canceled,
// because another replica may be running the job by then.
func (s store) each(ctx context.Context, dir string, do func(name string) error) error {
	files, err := fs.ReadDir(s.root.FS(), dir)
	if err != nil {
		return err
	}
	var errs []error
	for _, file := range files {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := do(file.Name()); err != nil {
			errs = append(errs, fmt.Errorf("%s/%s: %w", dir, file.Name(), err))
		}
	}
	return errors.Join(errs...)
}
