package otelquorumlock_test

import (
	"errors"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/otelquorumlock"
)

func TestNewNamesEveryInvalidOption(t *testing.T) {
	t.Parallel()
	_, err := otelquorumlock.New(nil, otelquorumlock.WithMeterProvider(nil),
		otelquorumlock.WithTracerProvider(nil), otelquorumlock.WithLogger(nil))
	for _, want := range []string{"option 1", "WithMeterProvider", "WithTracerProvider",
		"WithLogger"} {
		if !errors.Is(err, redlock.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want ErrInvalid for %s", err, want)
		}
	}
}

func TestANilClientOrRunIsRejected(t *testing.T) {
	t.Parallel()
	inBubble(t, func(f *fixture) {
		if _, err := f.telemetry.Watch(nil); !errors.Is(err, redlock.ErrInvalid) {
			f.Errorf("Watch: got %v, want ErrInvalid", err)
		}
		_, err := f.replica(takes(0, nil)).Add("x", gocron.DurationJob(time.Hour), f.telemetry.Run(nil))
		if !errors.Is(err, redlock.ErrInvalid) {
			f.Errorf("Add: got %v, want ErrInvalid", err)
		}
	})
}

func TestThePackageDoesNotImportTheSDK(t *testing.T) {
	t.Parallel()
	deps, err := exec.Command("go", "list", "-deps", ".").Output()
	if err != nil || strings.Contains(string(deps), "go.opentelemetry.io/otel/sdk") {
		t.Errorf("error %v, imports:\n%s", err, deps)
	}
}
