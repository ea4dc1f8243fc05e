package member

import (
	"errors"
	"io"
	"testing"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

func TestWhichRepliesOfAFailedBatchCount(t *testing.T) {
	t.Parallel()
	void := Answer{Err: io.EOF, Void: true}
	for _, c := range []struct {
		script *script.Script
		call   redisnode.Call
		want   Answer
	}{
		{script.Acquire, redisnode.Call{Reply: "+", Guarded: true}, void},
		{script.Extend, redisnode.Call{Reply: "+"}, void},
		{script.Release, redisnode.Call{Reply: "+"}, Answer{Reply: "+"}},
		{script.Inspect, redisnode.Call{Err: errors.New("NOSCRIPT")}, Answer{Err: io.EOF}},
	} {
		c.call.Command = &script.Command{Script: c.script}
		if got := answerOf(&c.call, io.EOF); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.script.Name, got, c.want)
		}
	}
}
