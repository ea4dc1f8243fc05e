package gocronx

import (
	"errors"
	"reflect"
	"time"

	"github.com/go-co-op/gocron/v2"
)

// Carrier returns a job option that sets nothing, and fails with cargo. Unload takes it out again,
// so only a scheduler that does not know the option reports that error.
func Carrier(cargo error) gocron.JobOption { return failWith[gocron.JobOption](cargo) }

func failWith[O ~func(J, time.Time) error, J any](err error) O {
	return func(J, time.Time) error { return err }
}

// QuietCarrier is like Carrier, but gocron accepts the option. Only apply passes it the zero time.
func QuietCarrier(cargo error) gocron.JobOption { return failInApply[gocron.JobOption](cargo) }

func failInApply[O ~func(J, time.Time) error, J any](err error) O {
	return func(_ J, now time.Time) error {
		if now.IsZero() {
			return err
		}
		return nil
	}
}

// Unload separates the options of Carrier from the others.
func Unload[E error](opts []gocron.JobOption) (others []gocron.JobOption, cargo []E) {
	for _, opt := range opts {
		_, err := apply(reflect.ValueOf(opt))
		if found, ok := errors.AsType[E](err); ok {
			cargo = append(cargo, found)
		} else {
			others = append(others, opt)
		}
	}
	return others, cargo
}
