package doctest

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

// repository is the root directory of the repository.
var repository = os.DirFS("../../..")

// ignoredDirs hold version control data, build output, and files that are not compiled.
var ignoredDirs = []string{".git", "out", "testdata"}

// readFiles returns the contents of all files with one of the extensions, by path.
func readFiles(t *testing.T, extensions ...string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := fs.WalkDir(repository, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains(ignoredDirs, entry.Name()):
			return fs.SkipDir
		case entry.IsDir() || !slices.Contains(extensions, path.Ext(name)):
			return nil
		}
		data, err := fs.ReadFile(repository, name)
		files[name] = string(data)
		return err
	})
	if err != nil || len(files) == 0 {
		t.Fatalf("found %d files of type %v, error %v", len(files), extensions, err)
	}
	return files
}

// splitMarkdown separates the prose of a page from its fenced code blocks. It returns only the
// blocks that are marked as Go.
func splitMarkdown(page string) (prose string, goBlocks []string) {
	var text, block strings.Builder
	inBlock, language := false, ""
	for line := range strings.Lines(page) {
		info, isFence := strings.CutPrefix(strings.TrimSpace(line), "```")
		switch {
		case isFence && !inBlock:
			inBlock, language = true, info
			block.Reset()
		case isFence:
			inBlock = false
			if language == "go" {
				goBlocks = append(goBlocks, block.String())
			}
		case inBlock:
			block.WriteString(line)
		default:
			text.WriteString(line)
		}
	}
	return text.String(), goBlocks
}
