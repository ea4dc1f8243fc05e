package main

import (
	"io/fs"
	"maps"
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

// files maps the paths below a directory to their contents.
type files map[string]string

var recorded = files{"api.txt": "func A()\nfunc B()\n", "surface.txt": "flag -a\nflag -b\n",
	"v1/record.json": "old data"}

// write creates a directory with the files.
func (f files) write(t *testing.T) (dir string) {
	t.Helper()
	tree := fstest.MapFS{}
	for path, content := range f {
		tree[path] = &fstest.MapFile{Data: []byte(content)}
	}
	dir = t.TempDir()
	if err := os.CopyFS(dir, tree); err != nil {
		t.Fatal(err)
	}
	return dir
}

// wantFiles fails the test unless dir has exactly these files.
func wantFiles(t *testing.T, dir string, want files) {
	t.Helper()
	got, tree := files{}, os.DirFS(dir)
	err := fs.WalkDir(tree, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := fs.ReadFile(tree, path)
		got[path] = string(content)
		return err
	})
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("got %q, error %v, want %q", got, err, want)
	}
}

// nextRelease returns the staged files of a release that only adds lines.
func nextRelease() files {
	return files{"api.txt": "func A()\nfunc AB()\nfunc B()\n",
		"surface.txt": "flag -a\nflag -b\nflag -c\n", "record.json": "new data"}
}

func TestAReleaseExtendsTheRecordAndKeepsOlderData(t *testing.T) {
	t.Parallel()
	testdata, want := recorded.write(t), nextRelease()
	if err := publish(nextRelease().write(t), testdata, "v2"); err != nil {
		t.Fatal(err)
	}
	delete(want, "record.json")
	want["v1/record.json"], want["v2/record.json"] = "old data", "new data"
	wantFiles(t, testdata, want)
}

func TestAReleaseThatWouldLoseALineIsNotRecorded(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ file, content, lost string }{
		{"api.txt", "func A()\nfunc B() error\n", "func B()"},
		{"surface.txt", "flag -b\nflag -c\n", "flag -a"},
	} {
		testdata, staged := recorded.write(t), nextRelease()
		staged[c.file] = c.content
		err := publish(staged.write(t), testdata, "v2")
		if err == nil || !strings.Contains(err.Error(), c.file) ||
			!strings.HasSuffix(err.Error(), ":\n\t"+c.lost) {
			t.Errorf("got %v, want an error that names %s and only %q", err, c.file, c.lost)
		}
		wantFiles(t, testdata, recorded)
	}
}
