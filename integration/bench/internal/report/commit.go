package report

import (
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
)

// commit returns the commit of the running code, or "" if it is unknown. "go build" records the
// commit in the binary. "go run" does not, so commit then asks git about the source directory.
func commit() string {
	info, _ := debug.ReadBuildInfo()
	if built := buildCommit(info); built != "" {
		return built
	}
	return checkedOutCommit(git)
}

// commitDigits is the number of hex digits shown.
const commitDigits = 9

// buildCommit returns the commit that "go build" recorded.
func buildCommit(info *debug.BuildInfo) string {
	if info == nil {
		return ""
	}
	var revision, changes string
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			revision = s.Value[:min(len(s.Value), commitDigits)]
		case s.Key == "vcs.modified" && s.Value == "true":
			changes = "+changes"
		}
	}
	if revision == "" {
		return ""
	}
	return revision + changes
}

// checkedOutCommit returns the commit that git has checked out.
func checkedOutCommit(git func(args ...string) (string, error)) string {
	revision, err := git("rev-parse", "--short=9", "HEAD")
	if err != nil {
		return ""
	}
	if changed, err := git("status", "--porcelain"); err != nil || changed != "" {
		revision += "+changes"
	}
	return revision
}

// git runs git in the directory of this source file. It fails if the directory or git is missing,
// or if the directory is not in a repository.
func git(args ...string) (string, error) {
	_, file, _, _ := runtime.Caller(0)
	cmd := exec.Command("git", args...)
	cmd.Dir = filepath.Dir(file)
	out, err := cmd.Output()
	return strings.TrimSpace(string(out)), err
}
