package schedule

import (
	"errors"
	"fmt"
)

// usable returns the error of a run, or one that stands in for it if its methods panic, as those of a
// nil pointer do. They are called later where a panic would end the process.
func usable(err error) (safe error) {
	if err == nil {
		return nil
	}
	defer func() {
		if recover() != nil {
			safe = fmt.Errorf("schedule: the run returned a %T whose methods panic;"+
				" if that is a nil pointer, return nil instead", err)
		}
	}()
	_, _ = err.Error(), errors.Is(err, errExited)
	return err
}
