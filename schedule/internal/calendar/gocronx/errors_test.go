package gocronx

import (
	"errors"
	"testing"
	"time"
)

func TestHasZoneData(t *testing.T) {
	t.Parallel()
	none := func(name string) (*time.Location, error) {
		return nil, errors.New("unknown time zone " + name)
	}
	if hasZoneData(none) || !hasZoneData(time.LoadLocation) {
		t.Error("hasZoneData does not match the availability of the time zone database")
	}
}
