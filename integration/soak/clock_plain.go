//go:build !soakclock

package main

import (
	"errors"
	"time"
)

// setClock fails for any offset, because this binary uses the standard library's clock.
func setClock(ahead time.Duration) error {
	if ahead == 0 {
		return nil
	}
	return errors.New("soak: this binary cannot shift its clock; build it with soak/build")
}
