package redisnode

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
)

func TestNodeTimeoutDoesNotMatchContextErrors(t *testing.T) {
	t.Parallel()
	for _, cause := range []error{context.DeadlineExceeded, context.Canceled, os.ErrDeadlineExceeded} {
		for _, err := range []error{cause, fmt.Errorf("dial: %w", cause)} {
			if got := AsTimeout(err); !errors.Is(got, fault.ErrTimeout) || errors.Is(got, cause) {
				t.Errorf("%v became %v, want a timeout that does not match the cause", err, got)
			}
		}
	}
}

func TestATimeoutNamesTheAnnouncedAddressOnce(t *testing.T) {
	t.Parallel()
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1"}) // never used
	defer client.Close()
	node, server := &ClusterNode{}, Wrap(client, "", time.Minute)
	err := node.explainAt(server, AsTimeout(node.explainAt(server, os.ErrDeadlineExceeded)))
	if got := strings.Count(err.Error(), announcedNote); got != 1 {
		t.Errorf("got %q, want the address once", err)
	}
}

func TestAnOpaqueErrorShowsAClosedClientButNoReply(t *testing.T) {
	t.Parallel()
	err := opaqueError{errors.Join(redis.ErrClosed, redis.Nil)}
	if closed, reply := errors.Is(err, redis.ErrClosed), IsErrorReply(err); !closed || reply {
		t.Errorf("closed: %v, an error reply: %v; want only the former", closed, reply)
	}
}
