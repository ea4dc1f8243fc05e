package redlock

import (
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
)

// A unitLog warns of options that look like a number without a unit, once for each option. WithTTL
// and WithMaxHold need no warning, because such a value leaves no validity, and is rejected.
type unitLog struct{ maxWait, minHold atomic.Bool }

// logTinyOptions warns of the application's options that are below 1 ms.
func (c *Client) logTinyOptions(o *lockOptions) {
	c.logIfTiny("WithMaxWait", o.maxWait, &c.units.maxWait)
	c.logIfTiny("WithMinHold", o.minHold, &c.units.minHold)
}

func (c *Client) logIfTiny(option string, d time.Duration, logged *atomic.Bool) {
	if clock.LacksUnit(d) && !logged.Swap(true) {
		c.log.Warn("redlock: "+clock.UnitWarning, "option", option, "value", d.String(),
			"advice", clock.UnitAdvice)
	}
}
