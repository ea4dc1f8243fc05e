//go:build !linux

package delay

import "time"

func sleep(span time.Duration) error {
	time.Sleep(span)
	return nil
}
