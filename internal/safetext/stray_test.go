package safetext_test

import (
	"testing"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

func TestStray(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"shop:\r", "\ufeffshop:", "shop:\u00a0", " shop:", "shop: ",
		`"shop:"`, "'shop:'", `shop:"`, "shop:${ENV}:", "$PREFIX", "{{ .Env }}:", "<no value>:",
		"shop: # live"} {
		if safetext.Stray(name) == "" {
			t.Errorf("%q: got no description", name)
		}
	}
	for _, name := range []string{"", "shop:", "{shop}:", "größe 日本:", `mail "Ana"`,
		"order #7", "$5 fee"} {
		if got := safetext.Stray(name); got != "" {
			t.Errorf("%q: got %q", name, got)
		}
	}
}
