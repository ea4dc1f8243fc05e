package diagnosis

import (
	"errors"
	"fmt"
	"slices"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/safetext"
)

// Describe returns a node's error with the meaning of its reply, for a place that shows the remedy
// separately. The text is safe to print, although a node can reply with arbitrary bytes.
func Describe(err error) error {
	if d, ok := ofReply(err); ok {
		err = fmt.Errorf("%s: %w", d.Cause, err)
	}
	if code := redisnode.ErrorCode(redisnode.ReplyText(err)); code == "MOVED" || code == "CROSSSLOT" {
		err = fault.Mark(err, redisnode.ErrNeedsHashTag)
	}
	return safetext.Error(err)
}

// Explain is like Describe, for an error that a call returns. The text ends with the remedy if the
// node refuses for a known reason, or if the error alone would not show what to check.
func Explain(err error) error {
	if err == nil {
		return nil
	}
	d := Of(err)
	needsRemedy := redisnode.IsRefusal(err) || slices.Contains(obscure, d)
	if d == unknown || !needsRemedy {
		return Describe(err)
	}
	return &explainedError{described: Describe(err), remedy: d.Remedy}
}

// obscure lists the other failures whose errors do not show what to check.
var obscure = []Diagnosis{hangsUp, badCertificate, wrongScheme, noPrimary, silentSentinels,
	primaryDown, OtherList}

// HasRemedy reports whether Explain has put the remedy into the text of err.
func HasRemedy(err error) bool { return errors.As(err, new(*explainedError)) }

// WithoutRemedy shortens a result of Explain to that of Describe.
func WithoutRemedy(err error) error {
	if explained, ok := err.(*explainedError); ok {
		return explained.described
	}
	return err
}

type explainedError struct {
	described error
	remedy    string
}

func (e *explainedError) Error() string { return e.described.Error() + "; remedy: " + e.remedy }
func (e *explainedError) Unwrap() error { return e.described }
