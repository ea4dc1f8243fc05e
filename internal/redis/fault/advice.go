package fault

// Advice for mistakes that a server does not name in its reply. It becomes a part of the error.
const (
	AdviceTLS         = "If the server requires TLS, make sure its address begins with rediss://"
	AdviceNoTLS       = "If the server does not use TLS, make sure its address begins with redis://"
	AdviceTLSConfig   = "If the server requires TLS, set TLSConfig in the go-redis client"
	AdviceNoTLSConfig = "If the server does not use TLS, remove TLSConfig from the go-redis client"
	AdviceProxy       = "If it is twemproxy, which is not supported, connect to Redis itself"
	AdviceVariable    = "the user or password looks like an unexpanded variable; pass its value"

	// One setting of the client applies to the sentinels and to their servers.
	AdviceGroupTLS = "The sentinels and their servers must both use TLS, or neither"

	AdviceSentinelPort = "a sentinel usually listens on port 26379"
)
