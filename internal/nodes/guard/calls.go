package guard

import (
	"slices"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// succeeded reports whether the reply says that the node has the key with our owner token.
func succeeded(c *redisnode.Call) bool {
	return c.Reply != "" && (c.Reply[0] == script.Done || c.Reply[0] == script.Ours)
}

func asksForVotes(b *redisnode.Batch) bool {
	return slices.ContainsFunc(b.Calls, func(c redisnode.Call) bool { return c.Guarded })
}

// refusesWrites reports whether err is the reply of a node that is up but refuses all writes.
func refusesWrites(err error) bool {
	return err != nil && redisnode.HasCode(err, "OOM", "MISCONF", "NOREPLICAS", "CLUSTERDOWN")
}

// writeRefusal returns the node's error if a guarded call failed because the node refuses writes.
func writeRefusal(b *redisnode.Batch) error {
	for i := range b.Calls {
		if c := &b.Calls[i]; c.Guarded && refusesWrites(c.Err) {
			return c.Err
		}
	}
	return nil
}

// voidVotes replaces the replies to the guarded calls with the refusal.
func voidVotes(b *redisnode.Batch, refusal error) {
	for i := range b.Calls {
		if b.Calls[i].Guarded {
			voidCall(&b.Calls[i], refusal)
		}
	}
}

// voidCall replaces a call's reply with the refusal, and notes whether the node may have the key.
func voidCall(c *redisnode.Call, refusal error) {
	if c.Err == nil {
		c.Void = succeeded(c)
		c.Reply = ""
		c.Err = refusal
	}
}
