package diagnosis

import (
	"fmt"
	"slices"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/safetext"
)

// Describe returns a node's error with the meaning of its reply, for a place that shows the remedy
// separately. The text is safe to print, although a node can reply with arbitrary bytes.
func Describe(err error) error {
	if cause := ofReply(err); cause != "" {
		err = fmt.Errorf("%s: %w", cause, err)
	}
	if code := redisnode.ErrorCode(redisnode.ReplyText(err)); code == "MOVED" || code == "CROSSSLOT" {
		err = fault.Mark(err, fault.ErrNeedsHashTag)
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
	needsRemedy := IsRefusal(err) || slices.Contains(obscure, d.Cause)
	if d.Cause == fault.Unknown || !needsRemedy {
		return Describe(err)
	}
	return &explainedError{described: Describe(err), remedy: d.Remedy}
}

// obscure lists the other failures whose errors do not show what to check.
var obscure = []fault.Cause{fault.HangsUp, fault.BadCertificate, fault.WrongScheme, fault.NoPrimary,
	fault.SilentSentinels, fault.PrimaryDown, fault.OtherList}

// HasRemedy reports whether Explain has put the remedy into the text of err.
func HasRemedy(err error) bool { return has[*explainedError](err) }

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
