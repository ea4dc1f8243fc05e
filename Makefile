# "make" alone lists what there is. A recipe of more than a line is a script in .ci/, which can
# be run by itself from anywhere.

.DEFAULT_GOAL := help
.PHONY: help demo test integration monitoring browser soak compatible check model nights mutants amnesia holds pairs elections ticks standby bench bench-short bench-full cover fuzz newest pinned promise

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "make %-12s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

demo: ## five nodes and three replicas in trouble, with the status page; needs only Go (ARGS="-manual -for 5m")
	@go run ./docs/demo $(ARGS)

test: ## set up what the tests need, then run them all with the race detector
	@.ci/test

integration: ## locks on redis-server in containers, under faults; needs a container engine
	@.ci/integration $(ARGS)

monitoring: ## the OpenTelemetry module; alert rules and dashboard with a real Prometheus
	@.ci/monitoring

browser: ## the status page in headless Chromium, with screenshots
	@.ci/browser

soak: ## a schedule while nodes and replicas are killed, frozen and cut off, in containers (FOR=10m SEED=1 OUT=docs/soak.svg)
	@FOR=$(FOR) SEED=$(SEED) OUT=$(OUT) .ci/soak

compatible: ## the tests on real nodes, with valkey and redict from Debian's backports
	@.ci/compatible

check: ## formatting, vet, staticcheck, import directions, tidy modules
	@.ci/check

model: ## check the protocol's models exhaustively
	go run ./internal/tools/model/cmd/model

nights: ## simulated ticks around the clock changes and through deploys, with faults; an hour or more (SEEDS=200)
	QUORUMLOCK_TICK_SEEDS=$(or $(SEEDS),200) QUORUMLOCK_TICK_DAYS=1 go test ./schedule/internal/ticksim -count=1 -timeout 4h -v -run 'Test(Ticks|Deploys)$$'

mutants: ## take the rules out of the code one by one; a test has to notice each
	go run ./internal/tools/mutants/cmd/mutants

amnesia: ## restart real nodes without their data while locks are held, again and again
	go run ./internal/tools/amnesia

holds: ## hold and renew 100,000 locks in one process
	go run ./internal/tools/holds

pairs: ## lock and unlock, beside redsync, in one run
	go run ./internal/tools/pairs

elections: ## many clients try one lock at once: winners and times, beside redsync
	go run ./internal/tools/elections

ticks: ## what a tick costs: time from its instant to its run, and commands to the nodes (ARGS="-for 100s")
	go run ./schedule/internal/ticks $(ARGS)

standby: ## memory and time of a standby that refuses 100,000 ticks, and through gocron's elector hook
	QUORUMLOCK_STANDBY_TICKS=100000 go test ./schedule -count=1 -timeout 30m -v -run 'TestAStandbyDoesNotGrow$$'
	go test ./schedule -run '^$$' -bench RefusedTicks -benchtime 1x

bench: ## speed beside redsync, rueidislock and redislock, in 10 minutes; overwrites docs/benchmarks.md
	@.ci/bench core -out docs/benchmarks.md -svg docs/benchmarks.svg

bench-short: ## the first ratios of bench, in 90 s; writes nothing
	@.ci/bench short

bench-full: ## all benchmarks, in about half an hour; overwrites docs/benchmarks.md
	@.ci/bench full -out docs/benchmarks.md -svg docs/benchmarks.svg

cover: ## coverage of quorum, quorum/vote and redlock; fails under 90 %
	@.ci/cover

fuzz: ## fuzz each target for a short time (FUZZTIME=10s)
	@.ci/fuzz

promise: ## what users of released versions rely on; with RELEASE=v1.2.3 record a new release first
	@[ -z "$(RELEASE)" ] || go run ./internal/testing/promise/record "$(RELEASE)"
	go test -count=1 ./internal/testing/promise

newest: ## raise gocron, go-redis and redsync in go.newest.mod to their newest releases, and see what breaks
	@.ci/newest raise

pinned: ## test with the gocron, go-redis and redsync of go.newest.mod, instead of the oldest, in go.mod
	@.ci/newest
