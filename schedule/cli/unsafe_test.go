package cli

import (
	"context"
	"fmt"
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/logtest"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	statuspage "github.com/quorumlock/quorumlock/schedule/status"
)

// An unsafeSite is a setup that the client must refuse.
type unsafeSite struct {
	config        redlock.Config
	cause, remedy string
	repair        func()
}

// check fails the test unless every place names the cause and the remedy, and the same client
// resumes after the repair. The command cannot have an application's own go-redis client.
func (u unsafeSite) check(t *testing.T) {
	var log logtest.Buffer
	u.config.Logger = slog.New(slog.NewTextHandler(&log, nil))
	client := realclient.Connect(t, u.config)
	first := realclient.RetryLate(func() error {
		_, err := client.TryLock(t.Context(), "report")
		return err
	})
	scheduler, err := schedule.New(client)
	realclient.Must(t, err)
	defer func() { _ = scheduler.Shutdown(context.Background()) }()
	scheduler.Start()
	places := map[string]func() string{
		"the first error":  func() string { return fmt.Sprint(first) },
		"the log":          log.String,
		"the health check": func() string { return get(statuspage.Health(scheduler)) },
		"the page":         func() string { return get(statuspage.Page(scheduler)) },
	}
	if len(u.config.Addrs) > 0 {
		places["the command"] = func() string {
			r := call(t, u.config.Addrs, "nodes", "-prefix", u.config.Prefix)
			return r.out + r.errors
		}
	}
	for place, read := range places {
		realclient.Eventually(t, place+" names the cause and the remedy", func() error {
			got := strings.ToLower(strings.Join(strings.Fields(read()), " "))
			if !strings.Contains(got, strings.ToLower(u.cause)) ||
				!strings.Contains(got, strings.ToLower(u.remedy)) {
				return fmt.Errorf("got %s, want %q and %q", got, u.cause, u.remedy)
			}
			return nil
		})
	}
	u.repair()
	realclient.Eventually(t, "the idle client recovers", func() error {
		return realclient.Equal(len(log.Lines("node recovered")) > 0, true)
	})
	realclient.Lock(t, client, "report")
}

func get(h http.Handler) string {
	response := httptest.NewRecorder()
	h.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/", nil))
	return html.UnescapeString(response.Body.String())
}

// deny takes a command from a server's user, and returns a function that allows it again.
func deny(t *testing.T, server *redisproc.Node, command string) (allow func()) {
	realclient.Do(t, server, "ACL", "SETUSER", "default", "-"+command)
	return func() { realclient.Do(t, server, "ACL", "SETUSER", "default", "+"+command) }
}

// awaitReplica waits until clients count the Redis replica of a primary.
func awaitReplica(t *testing.T, primary *redisproc.Node) {
	realclient.Do(t, primary, "PUBLISH", "nobody", "raises the offset outside a cluster")
	realclient.Eventually(t, "the Redis replica has acknowledged", func() error {
		info := realclient.Do(t, primary, "INFO", "replication")
		return realclient.Equal(strings.Contains(info, "state=online") &&
			!strings.Contains(info, "offset=0,"), true)
	})
}

const unsafeSiteTTL = 4 * time.Second

func TestAServerWithoutInfoIsRefusedAlikeEverywhere(t *testing.T) {
	t.Parallel()
	server := redisproc.ForTest(t, 1)[0]
	unsafeSite{config: realclient.Config("", unsafeSiteTTL, server.Addr()),
		cause: "it denies INFO", remedy: "allow INFO for this Redis user (+info)",
		repair: deny(t, server, "info")}.check(t)
}

func TestAGroupThatHidesItsServersIsRefusedAlikeEverywhere(t *testing.T) {
	s := newSentinelSite(t, 1)
	awaitReplica(t, s.startGroup("main", 1)[0])
	unsafeSite{config: realclient.Config("", unsafeSiteTTL, s.addr("main")),
		cause: "the sentinels deny SENTINEL MASTER", remedy: "(+sentinel|master)",
		repair: deny(t, s.sentinels[0], "sentinel|master")}.check(t)
}

func TestAClusterThatHidesItsServersIsRefusedAlikeEverywhere(t *testing.T) {
	t.Parallel()
	cluster := redisproc.ClusterForTest(t, 1, 1)
	primary := cluster.Nodes[0]
	awaitReplica(t, primary)
	unsafeSite{config: realclient.Config(cluster.Prefix(0), unsafeSiteTTL, primary.Addr()),
		cause: "it denies CLUSTER NODES", remedy: "(+cluster|nodes)",
		repair: deny(t, primary, "cluster|nodes")}.check(t)
}

func TestAnOwnFailoverClientIsRefusedAlikeEverywhere(t *testing.T) {
	t.Parallel()
	for name, connect := range map[string]func(*redis.FailoverOptions) redis.UniversalClient{
		"plain":   func(o *redis.FailoverOptions) redis.UniversalClient { return redis.NewFailoverClient(o) },
		"cluster": func(o *redis.FailoverOptions) redis.UniversalClient { return redis.NewFailoverClusterClient(o) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newSentinelSite(t, 1)
			primary := s.startGroup("main", 1)[0]
			awaitReplica(t, primary)
			options, err := redis.ParseFailoverURL(s.addr("main"))
			realclient.Must(t, err)
			own := connect(options)
			t.Cleanup(func() { own.Close() })
			config := realclient.Config("", unsafeSiteTTL)
			config.Redis = []redis.UniversalClient{own}
			unsafeSite{config: config, cause: "your own go-redis client does not show them",
				remedy: "name the Sentinel group in Config.Addrs",
				repair: func() { realclient.Do(t, primary, "CONFIG", "SET", "min-replicas-to-write", 1) },
			}.check(t)
		})
	}
}
