package fault

// A Diagnosis is the cause of a node's error, and its remedy. The texts are constants without a
// full stop.
type Diagnosis struct {
	Headline string // the cause as a sentence, such as "Redis is out of memory"
	Cause    Cause
	Remedy   string
}

// Headline returns the cause as a sentence.
func (c Cause) Headline() string { return diagnoses[c].headline }

// Remedy returns what an operator should do.
func (c Cause) Remedy() string { return diagnoses[c].remedy }

const unavailable = "Redis is unavailable"

// OtherListRemedy is the remedy for OtherList, and for the clients with the earlier list.
const OtherListRemedy = "give all clients the same nodes, or change them as in" +
	" docs/changing-nodes.md; an unrelated service needs its own Prefix instead; `quorumlock lists`" +
	" shows the lists. Clients with the later list get no lock, and resume by themselves once the" +
	" earlier list has gone"

// diagnoses has a row for each Cause.
var diagnoses = map[Cause]struct{ headline, remedy string }{
	Waiting: {"Redis is not ready yet",
		"this ends by itself: do not restart Redis meanwhile"},
	Unused: {"Redis answers, but no service uses it with these settings",
		"compare the prefix and the database number with those of the service; if they match, start" +
			" the service"},
	OtherList: {"clients disagree about the nodes", OtherListRemedy},
	Closed: {"the client is closed",
		"leave Redis alone, and fix the program: it must call Close only after its last lock and the" +
			" scheduler's Shutdown"},
	MissingReplicas: {"Redis replicas are missing",
		"follow the steps in the node's error"},
	Unknown: {unavailable,
		"read the node's error, and then the server's log; keep its data in place"},

	Unreachable: {unavailable,
		"start this Redis server if it has stopped; otherwise check its address, its load and the" +
			" network"},
	UnknownHost: {unavailable,
		"check the host name in the address, DNS, and that the server is running"},
	OutOfFiles: {"this process cannot open another connection",
		"leave Redis alone; look for a leak of files or connections, or raise the limit of this" +
			" process (ulimit -n) or of its machine"},
	BadCertificate: {"the certificate of Redis is not accepted",
		"check the certificate's expiry and host names, and that the client trusts its authority" +
			" (TLSConfig, or the command's -cacert); see docs/redis.md#tls-and-your-own-go-redis-client"},
	RefusedTLS: {"Redis refuses the TLS connection",
		"if the server wants a client certificate (tls-auth-clients), put one that the server trusts" +
			" into TLSConfig, or the command's -cert and -key; otherwise compare their TLS versions;" +
			" see docs/redis.md#client-certificates"},
	WrongScheme: {"Redis and the client disagree about TLS",
		"check the port, and use rediss:// or TLSConfig only if the server has TLS there"},
	SilentHandshake: {unavailable,
		"if the server does not use TLS, begin its address with redis://; otherwise check that it is" +
			" running, and its load"},
	HangsUp: {unavailable,
		"check the server itself, not only its proxy: if it has stopped, start it; otherwise check" +
			" its maxclients, and whether it wants a password, TLS or a client certificate"},
	SilentSentinels: {unavailable,
		"check the primary and each sentinel: if it has stopped, start it; otherwise check the load," +
			" the network, and the address or your own client's SentinelAddrs, MasterName and" +
			" SentinelPassword"},
	PrimaryDown: {unavailable,
		"if that server has stopped, start it, or wait for the sentinels to promote a Redis replica;" +
			" otherwise check its load, and that this machine can reach its address"},
	NoPrimary: {"no sentinel names a primary",
		"check that the sentinels are running, and the address: its scheme, sentinels and" +
			" master_name. In your own go-redis client, check SentinelAddrs, MasterName," +
			" SentinelUsername, SentinelPassword and TLSConfig"},
	TooManyClients: {"Redis has too many connections",
		"close unused connections to the server, or raise its maxclients"},
	ProtectedMode: {"Redis is in protected mode",
		"set a password on the server, and put it into the client's address or options"},

	NeedsPassword: {"Redis requires a password",
		"put the password into the client's address or options; note the colon in" +
			" redis://:password@host"},
	WrongPassword: {"Redis refuses the password",
		"correct the user and password in the client's address or options, as in" +
			" redis://user:password@host, with special characters percent-encoded; if both are right," +
			" create or enable that user on the server"},
	NoPassword: {"Redis expects no password",
		"set the password on the server, or remove it from the client's address or options"},
	NoLogin: {"Redis accepts no login",
		"remove the password from the client's address or options; if the server needs it, stop" +
			" renaming AUTH"},
	SentinelLogin: {"the sentinels refuse the login",
		"correct the user and password before the host, as in redis://:password@sentinel:26379, with" +
			" special characters percent-encoded"},
	PrimaryLogin: {"the primary refuses the login",
		"correct the options username and password of the address, as in &password=secret, with" +
			" special characters percent-encoded, also + as %2B"},
	NoDatabase: {"Redis has no database with this number",
		"correct or remove the database number in the address; a Valkey cluster has only database 0" +
			" unless cluster-databases is set"},
	OnlyDatabase0: {"Redis has no database with this number",
		"remove the database number from the address, and separate applications by Prefix"},

	NoPermission: {"the Redis user lacks permissions",
		"run ACL LOG on the server to see what it denies, and grant the user those permissions; see" +
			" docs/redis.md#permissions"},
	ForbiddenInScripts: {"Redis refuses a command in scripts",
		"allow it, or use a server that does; see docs/redis.md#managed-redis"},
	UnknownCommand: {"Redis lacks a command",
		"check that the address leads to Redis itself, and that no command is renamed"},
	OutOfMemory: {"Redis is out of memory",
		"raise the server's maxmemory, and keep the policy noeviction; the memory may hold other" +
			" applications' data, or this library's keys ql:h:*, which you must not delete; see" +
			" docs/locks.md#what-stays-on-redis"},
	CannotSave: {"Redis cannot write to its disk",
		"keep the server running, because its data is not saved; read its log, and check the server's" +
			" disk for space, permissions and faults; once it works, run BGSAVE"},
	ReadOnly: {"Redis is read-only",
		"point the client at the primary, by an address that follows failovers; no two nodes may" +
			" share a primary; if a failover is in progress, just wait"},
	TooFewReplicas: {"Redis has too few replicas to accept writes",
		"reconnect its Redis replicas; see docs/failovers.md#min-replicas-to-write"},
	LostPrimary: {"Redis is a replica without a primary",
		"check the primary, and list only an address that leads to it"},
	Loading: {"Redis is loading its data",
		"wait until the server has loaded it"},
	Busy: {"Redis is busy with a script",
		"wait for the script, or end it with SCRIPT KILL or FUNCTION KILL, which stop only one that" +
			" has not written"},
	WrongType: {"Redis has other data under a key",
		"rename the lock, or give each application its own Prefix"},
	Moved: {"the keys are on another member of the Redis Cluster",
		"if this persists, check that Prefix has a hash tag, such as \"{myapp}:\""},
	Migrating: {"the Redis Cluster is moving the keys",
		"finish the slot migration"},
	// Redis Enterprise can take the last braces of a key for its hash tag, and not the first.
	CrossSlot: {"the keys are in different hash slots",
		"if Prefix has a hash tag, remove the braces from the name of the lock or job; otherwise set" +
			" one, such as Prefix: \"{myapp}:\""},
	ClusterDown: {"the Redis Cluster is down",
		"find the failed members with CLUSTER NODES, and start or reconnect them; if none has failed," +
			" assign the hash slots that no member serves"},
}
