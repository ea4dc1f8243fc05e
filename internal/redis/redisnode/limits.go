package redisnode

import "time"

// The maximum numbers of batches and of probes in flight to one node.
const (
	MaxBatches = 16
	MaxProbes  = 4
)

// ProbeInterval is the longest pause between two probes of a failing node. It lets a recovered node
// vote again within a second.
const ProbeInterval = 500 * time.Millisecond

// PingInterval is how often a subscription is pinged, counted from Listen.
const PingInterval = 5 * time.Second

// MaxPipelineReply limits the total size of the replies to one pipeline. The engine sizes its read
// batches by it.
const MaxPipelineReply = 8 << 20
