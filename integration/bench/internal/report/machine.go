package report

import (
	"bufio"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
)

// A Machine is the hardware and software of a run.
type Machine struct {
	CPU          string
	CPUs         int
	OS           string
	GoVersion    string
	RedisVersion string
	Modules      []string // "module version"
}

// comparedModules are the modules whose versions a report lists.
var comparedModules = []string{
	"github.com/redis/go-redis/v9", "github.com/go-redsync/redsync/v4",
	"github.com/go-co-op/gocron/v2", "github.com/go-co-op/gocron-redis-lock/v2",
}

// ThisMachine describes the current machine. serverInfo is a node's reply to INFO server.
func ThisMachine(serverInfo string) Machine {
	m := Machine{
		CPU:          lookupInFile("/proc/cpuinfo", "model name", ":"),
		CPUs:         runtime.NumCPU(),
		OS:           lookupInFile("/etc/os-release", "PRETTY_NAME", "="),
		GoVersion:    runtime.Version(),
		RedisVersion: lookup(serverInfo, "redis_version", ":"),
		Modules:      moduleVersions(),
	}
	if m.CPU == "" {
		m.CPU = "unknown CPU"
	}
	if m.OS == "" {
		m.OS = runtime.GOOS
	}
	m.OS += ", " + runtime.GOARCH
	return m
}

func moduleVersions() []string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return nil
	}
	var versions []string
	for _, module := range comparedModules {
		for _, dep := range info.Deps {
			if dep.Path == module {
				name := strings.TrimPrefix(module, "github.com/")
				versions = append(versions, name+" "+dep.Version)
			}
		}
	}
	return versions
}

// lookupInFile is lookup on the contents of a file. It returns "" if the file cannot be read.
func lookupInFile(file, name, separator string) string {
	text, err := os.ReadFile(file)
	if err != nil {
		return ""
	}
	return lookup(string(text), name, separator)
}

// lookup returns the value of the first line whose key is name, or "" if there is no such line.
func lookup(text, name, separator string) string {
	lines := bufio.NewScanner(strings.NewReader(text))
	for lines.Scan() {
		key, value, ok := strings.Cut(lines.Text(), separator)
		if ok && strings.TrimSpace(key) == name {
			return strings.Trim(strings.TrimSpace(value), `"`)
		}
	}
	return ""
}

func (m Machine) String() string {
	return fmt.Sprintf("%s, %d CPUs, %s; %s; redis-server %s; %s",
		m.CPU, m.CPUs, m.OS, m.GoVersion, m.RedisVersion, strings.Join(m.Modules, ", "))
}
