package diagnosis

import (
	"errors"
	"slices"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// lastingAtConnect lists the refusals with which a server also closes the connection.
var lastingAtConnect = []Diagnosis{refusedTLS, wrongScheme, protectedMode}

// lasting lists the diagnoses that only a change of settings ends. A hang-up, a silent handshake
// and an unknown host are not among them, because a server that is down looks the same.
var lasting = slices.Concat(lastingAtConnect, []Diagnosis{
	badCertificate,
	wrongPassword, sentinelLogin, primaryLogin, noLogin, replies["NOAUTH"], replies["ERR AUTH"],
	forbiddenInScripts, replies["NOPERM"], replies["ERR unknown command"],
	replies["ERR DB index"], replies["ERR SELECT is not allowed"], replies["CROSSSLOT"],
})

// Lasts reports whether waiting cannot end the error of a node, because the settings of the client
// or of the server must change. err may be nil.
func Lasts(err error) bool {
	switch {
	case err == nil:
		return false
	case errors.As(err, new(*fault.UnsafeError)), errors.Is(err, fault.ErrWrongServer):
		return true
	case redisnode.IsSentinelFailure(err):
		return mostSentinelsRefuse(redisnode.SentinelErrors(err))
	}
	return slices.Contains(lasting, Of(err))
}

// mostSentinelsRefuse reports whether most of these errors, one for each sentinel, last. One new
// sentinel that does not know the group yet says nothing about the two others that are restarting.
func mostSentinelsRefuse(errs []error) bool {
	refusals := 0
	for _, err := range errs {
		if redisnode.IsUnknownGroup(err) || slices.Contains(lasting, Of(err)) {
			refusals++
		}
	}
	return refusals > len(errs)/2
}

// MayHide reports whether err can be another symptom of an earlier refusal. A server that wants a
// client certificate sends an alert and closes the connection, and the client sees either of them.
func MayHide(err, refusal error) bool {
	return redisnode.IsHangUp(err) && slices.Contains(lastingAtConnect, Of(refusal))
}
