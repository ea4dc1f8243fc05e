package diagnosis_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/redis/diagnosis"
	"github.com/quorumlock/quorumlock/internal/safetext"
)

// A reply is an error reply from a node.
type reply string

func (r reply) Error() string { return string(r) }
func (reply) RedisError()     {}

// FuzzExplain checks that any reply becomes printable text, and that the error still wraps the
// reply.
func FuzzExplain(f *testing.F) {
	f.Add("ERR Error running script (call to f_8f55): @user_script:41: @user_script: 41: -OOM command")
	f.Add("ERR Error running script @user_script:")
	f.Add("NOAUTH")
	f.Add("\x1b\xff")
	f.Fuzz(func(t *testing.T, text string) {
		err := diagnosis.Explain(reply(text))
		if !safetext.IsPlain(err.Error()) || !strings.Contains(err.Error(), safetext.Text(text)) {
			t.Errorf("%q is shown as %q", text, err)
		}
		var found reply
		if !errors.As(err, &found) || string(found) != text {
			t.Errorf("%q unwraps to %q", text, found)
		}
	})
}
