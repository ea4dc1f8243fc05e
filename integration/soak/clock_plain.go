//go:build !soakclock

package main

import (
	"errors"
	"time"
)

// setClock always fails, because this binary uses the standard library's clock.
func setClock(time.Duration) error {
	return errors.New("soak: this binary cannot shift its clock; build it with soak/build")
}
