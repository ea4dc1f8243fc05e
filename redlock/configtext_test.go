package redlock_test

import (
	"fmt"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

func TestAPrintedConfigOrClientShowsNoPassword(t *testing.T) {
	t.Parallel()
	addrs := []string{"redis://:secret@127.0.0.1:1/3", "127.0.0.1:2",
		"redis://:secret@127.0.0.1:3?master_name=m&password=secret"}
	cfg := redlock.Config{Addrs: addrs, Joining: addrs[:1], Prefix: "shop:"}
	client, err := fixture.NewClient(t, cfg)
	if err != nil {
		t.Fatal(err)
	}
	for _, value := range []any{cfg, &cfg, client} {
		var log strings.Builder
		slog.New(slog.NewTextHandler(&log, nil)).Info("", "redis", value)
		slog.New(slog.NewJSONHandler(&log, nil)).Info("", "redis", value)
		for _, text := range []string{log.String(), fmt.Sprintf("%+v", value),
			fmt.Sprintf("%#v", value)} {
			if strings.Contains(text, "secret") || !strings.Contains(text, "127.0.0.1:1/3") {
				t.Errorf("%T: got %s, want the addresses without passwords", value, text)
			}
		}
	}
}

func TestAPrintedConfigShowsTheFieldsThatAreSet(t *testing.T) {
	t.Parallel()
	cfg := redlock.Config{Redis: []redis.UniversalClient{new(redis.Client)}, TTL: time.Minute,
		Prefix: "shop:", TrustAOF: true, Logger: slog.Default()}
	const want = `{Redis:[*redis.Client] TTL:1m0s Prefix:"shop:" TrustAOF:true Logger:*slog.Logger}`
	if got := cfg.String(); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// Package yaml panics on a function, and on an embedded field that is not exported. The pointers
// and interfaces of a Config lead to those.
func TestYAMLSkipsTheFieldsOfAConfigThatAreNoPlainData(t *testing.T) {
	t.Parallel()
	for field := range reflect.TypeFor[redlock.Config]().Fields() {
		kind := field.Type.Kind()
		if kind == reflect.Slice {
			kind = field.Type.Elem().Kind()
		}
		isObject := field.IsExported() && (kind == reflect.Pointer || kind == reflect.Interface)
		if got, want := field.Tag.Get("yaml") == "-", isObject || field.Anonymous; got != want {
			t.Errorf("%s is skipped: got %v, want %v", field.Name, got, want)
		}
	}
}
