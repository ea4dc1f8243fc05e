package goredis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// feed passes text to a new replyBounds, size bytes at a time.
func feed(text string, size int) error {
	b := replyBounds{left: redisnode.MaxPipelineReply}
	for len(text) > 0 {
		n := min(size, len(text))
		if err := b.consume([]byte(text[:n])); err != nil {
			return err
		}
		text = text[n:]
	}
	return nil
}

func kindOf(err error) string {
	var reply *replyError
	errors.As(err, &reply)
	if reply == nil {
		return ""
	}
	return reply.kind
}

func TestValidRepliesPass(t *testing.T) {
	t.Parallel()
	info := strings.Repeat("x", 300<<10)
	for name, text := range map[string]string{
		"simple":          "+PONG\r\n-ERR no\r\n:1\r\n",
		"script reply":    "$26\r\n+ 1764403200 123457 0 0 0\n\r\n$1\r\n0\r\n",
		"nil":             "$-1\r\n*-1\r\n_\r\n",
		"empty":           "$0\r\n\r\n*0\r\n%0\r\n+OK\r\n",
		"INFO":            "$307200\r\n" + info + "\r\n",
		"CONFIG GET":      "*2\r\n$20\r\nmin-replicas-max-lag\r\n$2\r\n10\r\n",
		"HELLO 3":         "%2\r\n$6\r\nserver\r\n$5\r\nredis\r\n$7\r\nmodules\r\n*0\r\n+OK\r\n",
		"nested":          "*2\r\n*1\r\n:1\r\n*2\r\n$1\r\na\r\n_\r\n+OK\r\n",
		"RESP3 kinds":     ",1.5\r\n#t\r\n(123\r\n=5\r\ntxt:a\r\n!3\r\nERR\r\n~1\r\n:1\r\n>1\r\n+x\r\n",
		"a line of 2 KiB": "-ERR " + strings.Repeat("y", 2048) + "\r\n",
	} {
		for _, size := range []int{len(text), 7, 1} {
			if err := feed(text, size); err != nil {
				t.Errorf("%s, %d bytes at a time: got %v, want nil", name, size, err)
			}
		}
	}
}

func TestOversizedAndMalformedRepliesAreRejected(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		text string
		want string
	}{
		"64 MB":                  {"$67108864\r\n", tooLarge},
		"9e18 bytes":             {"$9000000000000000000\r\n", tooLarge},
		"more than an int64":     {"$99999999999999999999\r\n", tooLarge},
		"leading zeros":          {"$000000067108864\r\n", tooLarge},
		"just too long":          {"$1048577\r\n", tooLarge},
		"with a plus":            {"$+67108864\r\n", tooLarge},
		"verbatim":               {"=67108864\r\n", tooLarge},
		"an error":               {"!67108864\r\n", tooLarge},
		"in an array":            {"*1\r\n$67108864\r\n", tooLarge},
		"elements":               {"*1000000000\r\n", tooLarge},
		"a map":                  {"%2000\r\n", tooLarge},
		"a push":                 {">1025\r\n", tooLarge},
		"nested arrays":          {strings.Repeat("*1\r\n", 9), tooLarge},
		"an endless line":        {"+" + strings.Repeat("z", maxString+1), tooLarge},
		"an endless number":      {"$" + strings.Repeat("1", 100) + "\r\n", tooLarge},
		"below -1":               {"$-2\r\n", notRESP},
		"streamed":               {"$?\r\n", notRESP},
		"no number":              {"*\r\n", notRESP},
		"no carriage return":     {"$5\nhello\r\n", notRESP},
		"an attribute":           {"|1\r\n+a\r\n+b\r\n", notRESP},
		"HTTP":                   {"HTTP/1.1 400 Bad Request\r\n", notRESP},
		"an empty line":          {"\r\n", notRESP},
		"garbage after a string": {"$2\r\nab\r\nxx+OK\r\n", notRESP},
		"bytes":                  {"\x00\xff\x16\x03\x01", notRESP},
	} {
		for _, size := range []int{len(c.text), 1} {
			if err := feed(c.text, size); kindOf(err) != c.want {
				t.Errorf("%s, %d bytes at a time: got %v, want %s", name, size, err, c.want)
			} else if len(err.Error()) > 300 {
				t.Errorf("%s: the error has %d bytes, want few", name, len(err.Error()))
			}
		}
	}
}

// Replies that are each within the limit can exceed it together.
func TestRepliesToOnePipelineShareALimit(t *testing.T) {
	t.Parallel()
	half := "$524288\r\n" + strings.Repeat("x", maxString/2) + "\r\n"
	if err := feed(strings.Repeat(half, 17), 1<<15); kindOf(err) != tooLarge {
		t.Errorf("17 replies of 512 KiB to one pipeline: got %v, want %s", err, tooLarge)
	}
	b := replyBounds{left: redisnode.MaxPipelineReply}
	for i := range 17 {
		b.left = redisnode.MaxPipelineReply // as a Write would
		if err := b.consume([]byte(half)); err != nil {
			t.Errorf("reply %d of 512 KiB, each in its own pipeline: got %v, want nil", i, err)
		}
	}
	// A subscription reads constantly and rarely writes.
	message := "*3\r\n$7\r\nmessage\r\n$3\r\nabc\r\n$1000\r\n" + strings.Repeat("x", 1000) + "\r\n"
	b = replyBounds{left: redisnode.MaxPipelineReply}
	for i := range 10_000 {
		if err := b.consume([]byte(message)); err != nil {
			t.Fatalf("message %d: got %v, want nil", i, err)
		}
	}
}

// The result does not depend on how the stream is split into reads, and accepted lengths stay
// within the limits.
func FuzzReplyBounds(f *testing.F) {
	f.Add("+OK\r\n$5\r\nhello\r\n*2\r\n:1\r\n_\r\n", 3)
	f.Add("*1\r\n*1\r\n*1\r\n$-1\r\n", 2)
	f.Add("$67108864\r\n", 1)
	f.Add("HTTP/1.1", 5)
	f.Add("%1\r\n+a\r\n=7\r\ntxt:abc\r\n", 4)
	f.Fuzz(func(t *testing.T, text string, size int) {
		if text == "" || size <= 0 {
			return
		}
		whole, parts, bytes := feed(text, len(text)), feed(text, size), feed(text, 1)
		if (whole == nil) != (parts == nil) || (whole == nil) != (bytes == nil) {
			t.Errorf("%q: %v as a whole, %v by %d bytes, %v byte by byte",
				text, whole, parts, size, bytes)
		}
		b := replyBounds{left: redisnode.MaxPipelineReply}
		if b.consume([]byte(text)) == nil && (b.body > maxString+2 || len(b.open) > maxDepth) {
			t.Errorf("%q: %d bytes and %d arrays are declared, above the limits",
				text, b.body, len(b.open))
		}
	})
}

// go-redis writes to standard error when a dial fails, and a node that is down is dialed
// constantly.
func TestDialErrorIsReturnedOnFirstUse(t *testing.T) {
	t.Parallel()
	dialErr := errors.New("connection refused")
	conn, err := boundedDialer(context.Background(), maxElements,
		func(context.Context, string, string) (net.Conn, error) {
			return nil, dialErr
		})(t.Context(), "tcp", "node:1")
	if err != nil {
		t.Fatalf("got error %v, which go-redis would log", err)
	}
	if _, err := conn.Write([]byte("PING")); !errors.Is(err, dialErr) {
		t.Errorf("Write: got error %v, want %v", err, dialErr)
	}
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, dialErr) {
		t.Errorf("Read: got error %v, want %v", err, dialErr)
	}
}

// If a caller gives up during a dial, go-redis pools the connection for the next caller. A failed
// connection must not be reused, because the node may be back by then.
func TestLateDialErrorDoesNotReachTheNextCaller(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, giveUp := context.WithCancel(t.Context())
		gaveUp := make(chan struct{})
		var dials atomic.Int32
		client := redis.NewClient(&redis.Options{MaxRetries: -1,
			Dialer: boundedDialer(context.Background(), maxElements,
				func(context.Context, string, string) (net.Conn, error) {
					n := dials.Add(1)
					if n == 1 {
						giveUp()
						<-gaveUp
					}
					return nil, fmt.Errorf("dial %d", n)
				})})
		defer client.Close()
		if err := client.Ping(ctx).Err(); !errors.Is(err, context.Canceled) {
			t.Errorf("got error %v, want context.Canceled", err)
		}
		close(gaveUp)
		synctest.Wait() // until go-redis has the result of the first dial
		if err := client.Ping(t.Context()).Err(); err == nil || err.Error() != "dial 2" {
			t.Errorf("got error %v, want the error of a second dial", err)
		}
	})
}
