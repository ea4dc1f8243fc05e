package fault

// A QuarantineCause is what a client knows about the event that has started a quarantine.
type QuarantineCause uint8

// The causes of a quarantine, apart from a clock step.
const (
	NewData           QuarantineCause = iota // nothing shows a failover
	Failover                                 // the client has used the primary that was replaced
	FailoverOrNewData                        // the server was promoted, but maybe long ago
)

// String returns words that can follow "the node is".
func (c QuarantineCause) String() string {
	switch c {
	case Failover:
		return "newly promoted in a failover"
	case FailoverOrNewData:
		return "newly promoted in a failover, or else new, restarted or flushed"
	}
	return "new, restarted or flushed"
}
