# Each script that runs go or starts a server sources this file first. The tests, and the go
# commands that they start, inherit its settings.

# A go.work in a parent directory would hide our modules, or change their dependencies.
export GOWORK=off

# Valkey stands in for a missing Redis, as it does in redisproc.Find.
if ! command -v redis-server >/dev/null && command -v valkey-server >/dev/null; then
	export QUORUMLOCK_REDIS_SERVER=${QUORUMLOCK_REDIS_SERVER:-valkey-server}
fi
