package gocronx

import (
	"errors"
	"testing"
	"time"
)

func TestZonesNeedData(t *testing.T) {
	t.Parallel()
	none := func(name string) (*time.Location, error) {
		return nil, errors.New("unknown time zone " + name)
	}
	if hasZones(none) || !hasZones(time.LoadLocation) {
		t.Error("want to know whether there are data of time zones")
	}
}
