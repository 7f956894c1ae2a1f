# Bare `make` prints the targets.
.DEFAULT_GOAL := help
SHELL := /bin/bash

FUZZTIME ?= 60s
BENCHTIME ?= 200ms
BENCHCOUNT ?= 3
CHAOS_TIME ?= 60s
PYTHON ?= python3
MUTANT_TIME ?= 4m
TWIN_TIME ?= 5m
STRESS_TIME ?= 10m
# No file is left out for having one of these.
TAGS := e2e,bench,chaos,stops
CHAOS_FOLDER ?= bin/chaos/$(shell date +%Y%m%d-%H%M%S)

.PHONY: help run build check record-api lint lint-python lint-js test test-go watchdog stress test-packages test-js test-python packages e2e test-processes test-release test-programs test-state programs units kubernetes test-install conformance fuzz bench bench-alarms bench-jobs bench-usage bench-restore bench-peers bench-stream bench-request bench-proxy bench-proxy-latency model model-releases sim sim-mutants chaos chaos-mutants twin twin-mutants audit-mutants damage damage-sample damage-mutants release image clean

help: ## print the targets
	@grep -hE '^[a-z0-9-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 21

run: build ## run a whole cluster on loopback: 3 control members, 2 proxies, 3 nodes
	@bin/stead dev

build: ## build bin/stead
	@echo 'compiling bin/stead; the first time, this takes a few minutes'
	@go build -o bin/stead ./cmd/stead

check: ## format, vet, staticcheck, architecture rules, the released API
	@unformatted=$$(gofmt -l $$(git ls-files '*.go')); \
	if [ -n "$$unformatted" ]; then echo "not gofmt-ed:"; echo "$$unformatted"; exit 1; fi
	@go vet -tags $(TAGS) ./...
	@go tool staticcheck -tags $(TAGS) ./...
	@go test -count=1 ./tests ./tests/apicheck

record-api: ## record the exported API of COMMIT (HEAD) as released: `make check` fails if any of it is missing later
	@git worktree add --quiet --detach bin/released $(or $(COMMIT),HEAD)
	@go test -count=1 ./tests/apicheck -run '^TestReleasedAPI$$' -record $(CURDIR)/bin/released; \
	status=$$?; git worktree remove --force bin/released; exit $$status

lint: ## the Python and JavaScript sources; .ci/run installs flake8, mypy, eslint and tsc
	@$(MAKE) --no-print-directory --jobs 2 lint-python lint-js

lint-python:
	@flake8 --config .ci/lint/flake8 $$(git ls-files '*.py')
	@mypy --config-file .ci/lint/mypy.ini --no-error-summary

lint-js: api/js/node_modules
	@.ci/lint/node_modules/.bin/eslint --config .ci/lint/eslint.config.js $$(git ls-files '*.js' '*.mjs')
	@.ci/lint/node_modules/.bin/tsc --project .ci/lint
	@.ci/lint/node_modules/.bin/tsc --project .ci/lint/tsconfig.programs.json
	@.ci/lint/node_modules/.bin/tsc --project .ci/lint/tsconfig.browser.json

# The packages whose tests take longest begin first.
SLOWEST := ./nodesvc/internal/sidecar/stops ./tests/simulation ./nodesvc/sqlite/dbfile ./controlplane ./nodesvc/sidecar \
	./nodesvc/internal/sidecar/sqlquery ./internal/archive ./nodesvc/sqlite ./tests/observability ./dataplane
# These run clusters of real processes, and compile an earlier release. They are a part of e2e.
STATE_TESTS := ./tests/compat ./tests/twin
ALL_EXCEPT = $$(go list $(SLOWEST) ./... | grep -vxF "$$(go list $(1))")
# Packages whose tests have nothing for the race detector to find, or, as the simulation, check much more without it.
# The issuer's tests run Let's Encrypt's Pebble, which has a race of its own.
UNRACED := ./nodesvc/internal/sidecar/stops ./tests/simulation ./api/ownership ./api/ring ./controlplane/fsm ./controlplane/liveness \
	./controlplane/membership ./controlplane/planner ./api/shardkey ./api/wire ./tests/history ./controlplane/internal/issuer
# Tests that compute in one goroutine, and take minutes with the race detector.
UNRACED_TESTS := ThirtyDays|RandomChanges|CronWhenClocksAreSet
# Files with tests that the race detector would disturb, and that a build with it lacks.
UNRACED_FILES = $(shell git grep -l --all-match -e '^//go:build .*!race' -e '^func Test' -- '*_test.go')
# Up to this size, the race detector clears its notes on an allocation in place. Otherwise it maps them again, and each page faults.
export GORACE ?= clear_shadow_mmap_threshold=67108864

# Tests that lack a program or a privilege are left out, and named at the end. With COMPLETE=1, as in CI, that is a failure.
REPORT = go run ./tests/internal/report -errors bin/test-errors $(if $(COMPLETE),-complete)
LEFT_OUT = $(if $(COMPLETE),!) echo 'left out:'
# Four packages at a time, because most tests wait more than they compute. No cache, because Go cannot tell whether the result of a test
# that runs other programs still holds. `make check` vets. `make model` and SIM_REPLAY run the two tests that are skipped.
SKIPPED := ModelWithinLargeBounds|ReplayTranscript
GO_TEST = go test -json -tags stops -p 4 -count=1 -vet=off $(WATCHED) -timeout 30m -skip '^Test($(SKIPPED))$$'
# If no test of a package begins or ends for this long, those that run have failed. Some tests with processes first compile a release.
HANG_TIME = 5m
stress test-processes test-programs test-state: HANG_TIME = 10m
test-release: HANG_TIME = 15m
WATCHED = -exec "'$(CURDIR)/bin/watchdog' $(HANG_TIME)"

ifdef RACE
GO_TESTS = $(GO_TEST) $(UNRACED) || failed=1; \
	$(GO_TEST) -run '^Test($(UNRACED_TESTS))$$' $$(git grep -lE '^func Test($(UNRACED_TESTS))\(' | sed 's,^,./,; s,/[^/]*$$,,') || failed=1; \
	$(foreach file,$(UNRACED_FILES),$(GO_TEST) -run "^($$(grep -o '^func Test\w*' $(file) | cut -c 6- | paste -sd '|' -))$$" ./$(dir $(file)) || failed=1;) \
	$(GO_TEST) -race -skip '^Test($(SKIPPED)|$(UNRACED_TESTS))$$' $(call ALL_EXCEPT,$(STATE_TESTS) $(UNRACED)) || failed=1
else
GO_TESTS = $(GO_TEST) $(call ALL_EXCEPT,$(STATE_TESTS)) || failed=1
endif

# The tests of Node.js and Python mostly wait, so they run beside those of Go. Their output comes before the report's last lines.
test: watchdog ## all tests except those of e2e; says which it has left out for lack of a program. RACE=1 adds the race detector, as in CI
	@set -o pipefail; { $(MAKE) --no-print-directory test-packages >bin/test-packages.log 2>&1 & $(GO_TESTS); \
		wait $$! || failed=1; cat bin/test-packages.log; exit $${failed:-0}; } | $(REPORT)

test-go: watchdog
	@set -o pipefail; { $(GO_TESTS); exit $${failed:-0}; } | $(REPORT)

watchdog:
	@go build -o bin/watchdog ./tests/internal/watchdog

# These need root or programs that others wrote, and the machine to themselves.
UNSTRESSED := tests/install tests/kubernetes tests/units tests/programs
SINCE ?= $(shell git rev-parse --quiet --verify '@{upstream}' 2>/dev/null || echo HEAD)

stress: export STEAD_TEST_BINARY := $(CURDIR)/bin/e2e/stead
stress: watchdog ## repeat the tests of the packages that have changed SINCE a commit, or of PACKAGES, on a starved CPU for STRESS_TIME (10m)
	@go build -ldflags=-w -o "$$STEAD_TEST_BINARY" ./cmd/stead
	@set -o pipefail; go run ./tests/internal/stress -time $(STRESS_TIME) -since '$(SINCE)' -except '$(UNSTRESSED)' -tags stops,e2e \
		-hang-time $(HANG_TIME) -skip '^Test($(SKIPPED))$$' $(if $(RACE),-race) $(STRESS_FLAGS) $(PACKAGES) | $(REPORT)

test-packages: ## the tests of the packages for Node.js and Python
	@$(MAKE) --no-print-directory --keep-going test-js test-python

# Node.js 18 lacks this flag.
JS_HANG_TIME = $$(node --help | grep -q -e --test-timeout && echo --test-timeout=300000)

test-js:
	@if command -v node >/dev/null && command -v npm >/dev/null; then \
		$(MAKE) -s api/js/node_modules && cd api/js && node --test --test-reporter=spec $(JS_HANG_TIME) test/*.test.js test/client/*.test.js; \
	else $(LEFT_OUT) 'Node.js and npm are not installed (the tests of api/js)'; fi

test-python:
	@if command -v $(PYTHON) >/dev/null; then cd api/python && $(PYTHON) -m tests $(if $(COMPLETE),--complete); \
	else $(LEFT_OUT) '$(PYTHON) is not installed (the tests of api/python)'; fi

# The files of the wheel have a fixed time, so that equal sources give equal wheels.
packages: ## build the packages for Node.js and Python, in bin/packages; needs npm and flit
	@mkdir -p bin/packages
	@cd api/js && npm pack --silent --pack-destination ../../bin/packages
	@cd api/python && FLIT_NO_NETWORK=1 SOURCE_DATE_EPOCH=315532800 flit build --format wheel && mv dist/*.whl ../../bin/packages && rmdir dist

# What the tests need; the package has no dependencies.
api/js/node_modules: api/js/package-lock.json
	@npm ci --prefix api/js --silent --no-audit --no-fund && touch $@

# Four at a time of those that call t.Parallel, for they mostly wait.
GO_E2E = go test -json -tags e2e -count=1 $(WATCHED) -timeout 30m -p 1 -parallel 4
# Only test-install runs these, which take four minutes together.
LONG_INSTALL := SetupLosesItsOnlyMember|SetupUpgrade

# One target at a time: test-processes alone keeps two cores busy. Beside it, other clusters miss heartbeats and deadlines.
e2e: export STEAD_TEST_BINARY := $(CURDIR)/bin/e2e/stead
e2e: watchdog ## the tests that run real binaries: the next four targets, then damage-sample
	@go build -ldflags=-w -o "$$STEAD_TEST_BINARY" ./cmd/stead
	@rm -f bin/test-errors; $(MAKE) --no-print-directory --keep-going --jobs 1 test-processes test-release test-state test-programs damage-sample \
		RELEASE_FLAGS='-skip "^Test($(LONG_INSTALL))$$$$"' || { cat bin/test-errors; exit 1; }

test-processes: watchdog ## clusters of real processes: kill -9, restarts, real input, the examples of the docs
	@set -o pipefail; $(GO_E2E) ./tests/e2e | $(REPORT)

test-release: watchdog ## units, kubernetes and test-install: root on Linux
	@set -o pipefail; $(GO_E2E) $(RELEASE_FLAGS) ./tests/install ./tests/kubernetes ./tests/units | $(REPORT)

test-state: watchdog ## today's binary on the files of each release, and a service beside its twin
	@set -o pipefail; $(GO_TEST) $(if $(RACE),-race) $(STATE_TESTS) | $(REPORT)

test-programs: watchdog ## Fossil and DokuWiki behind sidecars
	@set -o pipefail; $(GO_E2E) -run '^Test(Fossil|PerKeyDokuWiki)$$' ./tests/programs -programs-writes 2 -programs-keys 4 | $(REPORT)

programs: tests/programs/testdata/node/node_modules ## programs that others wrote, behind sidecars and under faults: about ten minutes
	@go test -tags e2e -count=1 -v -timeout 3h ./tests/programs $(PROGRAMS_FLAGS)

# better-sqlite3 is compiled here, which takes a few minutes: its own script would download a binary.
tests/programs/testdata/node/node_modules: tests/programs/testdata/node/package-lock.json
	@echo 'installing the programs from npm, and compiling better-sqlite3'
	@npm ci --prefix $(@D) --ignore-scripts --silent --no-audit --no-fund && \
	CXXFLAGS="$$CXXFLAGS -w" npm run --prefix $@/better-sqlite3 --silent build-release >/dev/null && touch $@ || { rm -rf $@; exit 1; }

units: ## the units of docs/systemd under a systemd of their own, with each fault: a part of e2e, about a minute, root on Linux
	@go test -tags e2e -count=1 -v -timeout 5m ./tests/units

kubernetes: ## the Helm chart, whose pods run as processes: a part of e2e, about a minute; root on Linux, and Helm
	@go test -tags e2e -count=1 -v -timeout 10m ./tests/kubernetes

test-install: ## the packages on three Debian machines, the image, and the module: mostly a part of e2e, about ten minutes, root on Linux
	@go test -tags e2e -count=1 -v -timeout 30m ./tests/install $(INSTALL_FLAGS)

conformance: ## the same requests through a proxy and by the client libraries, also under faults: a part of e2e, about two minutes
	@go test -tags e2e -count=1 -v -timeout 20m -run '^TestConformance' ./tests/e2e

model: ## the ownership protocol within large bounds: up to 25 million states each, 6 GB, about an hour
	@GOMEMLIMIT=7GiB go test -count=1 -v -timeout 3h -run '^TestModelWithinLargeBounds$$' ./api/ownership -large

model-releases: ## all sequences of eight deploys, rollbacks and other steps on one key, and the mutants: 13 GB, about half an hour
	@GOMEMLIMIT=13GiB go test -count=1 -v -timeout 3h -run '^Test(Search|Mutants)$$' ./internal/keysettings -search-steps 8

sim: ## a cluster in one process under seeded faults: SIM_SEEDS (20) scenes of three minutes, from SIM_SEED on
	@SIM_SEEDS=$${SIM_SEEDS:-20} go test -count=1 -v -timeout 3h -run '^TestSimulation$$' ./tests/simulation

sim-mutants: ## the simulation with nodes that drop records before the archive has them: fails unless it finds them all
	@for mutant in $${MUTANTS:-$$(go run ./tests/chaos/mutants sim)}; do \
		go run ./tests/chaos/mutants sim $$mutant bin/sim-$$mutant || exit 1; \
		printf '%s: ' $$mutant; \
		bin/sim-$$mutant -test.run '^TestArchive$$' -test.count 3 -test.failfast | grep -m 1 -o 'archive: .*' || { echo 'not found'; exit 1; }; \
	done

# The run is detached: interrupting make leaves it running, and CHAOS_FOLDER=... of a run that was broken off goes
# on with it. tests/chaos/doc.go names the other variables.
chaos: export CHAOS_TIME := $(CHAOS_TIME)
chaos: export CHAOS_FOLDER := $(CHAOS_FOLDER)
chaos: export CHAOS_ARCHIVE ?= $(ARCHIVE)
chaos: export CHAOS_BALANCE ?= $(BALANCE)
chaos: export CHAOS_BINARY ?= bin/stead
chaos: build ## a cluster under load, faults and moves, every operation checked: CHAOS_TIME (60s), root on Linux
	@go test -c -tags chaos -o bin/chaos.test ./tests/chaos && mkdir -p $(CHAOS_FOLDER)
	@echo "log: $(CHAOS_FOLDER)/log"; touch $(CHAOS_FOLDER)/log; \
	setsid bin/chaos.test -test.run '^TestChaos$$' -test.v -test.timeout 0 >>$(CHAOS_FOLDER)/log 2>&1 </dev/null & \
	tail -n 0 -f --pid=$$! $(CHAOS_FOLDER)/log; wait $$!

chaos-mutants: ## chaos with nodes whose protocol is broken, MUTANT_TIME (4m) each: says which of them it found out
	@for mutant in $${MUTANTS:-$$(go run ./tests/chaos/mutants)}; do \
		service=$$(go run ./tests/chaos/mutants $$mutant bin/stead-$$mutant) || exit 1; \
		CHAOS_EXPECT=violation CHAOS_SERVICE=$$service CHAOS_NODE_BINARY=bin/stead-$$mutant $(MAKE) --no-print-directory chaos \
			CHAOS_TIME=$(MUTANT_TIME) CHAOS_FOLDER=$(CHAOS_FOLDER)-$$mutant >/dev/null; \
		echo "$$mutant: $$(grep -hoE 'found, as expected:.*|no violation was found.*' $(CHAOS_FOLDER)-$$mutant/log)"; \
	done

# tests/twin/doc.go names the other variables.
twin: export TWIN_STEPS := $(value TWIN_STEPS)
twin: export TWIN_SKIP := $(value TWIN_SKIP)
twin: ## the same requests to a service with SQLite and plain files, alone and behind sidecars under faults: TWIN_TIME (5m)
	@cd tests/twin && go test -count=1 -v -timeout 0 -parallel 4 -run '^TestTwins$$' -twin-time $(TWIN_TIME) -twin-seed $(or $(TWIN_SEED),0) \
		-twin-binary '$(abspath $(TWIN_BINARY))' -twin-steps "$$TWIN_STEPS" -twin-skip "$$TWIN_SKIP" $(TWIN_FLAGS)

twin-mutants: ## the twin test with sidecars that are broken on purpose, at most MUTANT_TIME (4m) each: fails unless it finds them all
	@for mutant in $${MUTANTS:-$$(go run ./tests/chaos/mutants twin)}; do \
		go run ./tests/chaos/mutants $$mutant bin/stead-$$mutant >/dev/null || exit 1; \
		$(MAKE) --no-print-directory twin TWIN_BINARY=bin/stead-$$mutant TWIN_TIME=$(MUTANT_TIME) \
			TWIN_FLAGS=-twin-shrink-time=1m >bin/twin-$$mutant.log 2>&1; \
		echo "== $$mutant"; grep -m 1 -A 100 'the shortest sequence' bin/twin-$$mutant.log | sed '1d; /fails with/q' | grep . || \
			{ echo "no difference was found: bin/twin-$$mutant.log"; exit 1; }; \
	done

audit-mutants: ## sidecars whose capture drops a commit, a page or a truncation: fails unless the audit finds and heals each
	@for mutant in $${MUTANTS:-$$(go run ./tests/chaos/mutants audit)}; do \
		go run ./tests/chaos/mutants $$mutant bin/stead-$$mutant >/dev/null && printf '%s: ' $$mutant && \
		STEAD_TEST_BINARY=$(CURDIR)/bin/stead-$$mutant go test -tags e2e -count=1 -run '^TestAuditHeals$$' ./tests/e2e -audit-mutant || exit 1; \
	done

# tests/damage/doc.go describes the cells and the flags.
damage: export DAMAGE_CELLS := $(value DAMAGE_CELLS)
damage: ## each kind of file of one machine, damaged in each way and at each moment: root on Linux
	@cd tests/damage && go test -tags e2e -count=1 -timeout 0 -damage-cells "$$DAMAGE_CELLS" -damage-seed $(or $(DAMAGE_SEED),0) $(DAMAGE_FLAGS)

damage-sample: watchdog ## a sample of the matrix, about two minutes: DAMAGE_SEED (71)
	@set -o pipefail; $(GO_E2E) ./tests/damage -damage-time 1m -damage-parallel 4 -damage-seed $(or $(DAMAGE_SEED),71) | $(REPORT)

damage-mutants: ## the matrix with nodes that lack one rule against damage each: fails unless it finds them all
	@set -o pipefail; go run ./tests/chaos/mutants damage | grep -E "^($$(echo $${MUTANTS:-[a-z-]+} | tr ' ' '|')) " | while read -r mutant outcome cells; do \
		go run ./tests/chaos/mutants $$mutant bin/stead-$$mutant >/dev/null || exit 1; \
		STEAD_TEST_BINARY=$(CURDIR)/bin/stead-$$mutant $(MAKE) --no-print-directory damage DAMAGE_CELLS="$$cells" >bin/damage-$$mutant.log 2>&1 </dev/null; \
		printf '%s: ' $$mutant; grep -E "^$$outcome " bin/damage-$$mutant.log | grep -m 1 -vE 'broken off|not tried' || \
			{ echo "not found: bin/damage-$$mutant.log"; exit 1; }; \
	done

fuzz: ## every fuzz target, FUZZTIME each (60s)
	@set -e; for package in $$(go list ./...); do \
		for target in $$(go test -list '^Fuzz' $$package | grep ^Fuzz || true); do \
			echo "== $$package $$target"; \
			go test -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 10x -parallel 2 $$package; \
		done; \
	done

bench: ## the benchmarks of the ring and the control plane, about four minutes; docs/benchmarks.md lists the others
	@go test -run '^$$' -bench . -benchmem -benchtime $(BENCHTIME) -count $(BENCHCOUNT) ./api/ring
	@$(MAKE) --no-print-directory bench-rings bench-watchers bench-nodes

# Most benchmarks are a test in tests/bench. The variable with a benchmark's name has its flags, such as PER_KEY_FLAGS for bench-per-key.
bench-%:
	$(if $(TEST),,$(error there is no benchmark $@; `make help` lists them))
	@go test -tags bench -count=1 -v -timeout 3h -run '^$(strip $(TEST))$$' ./tests/bench $($(shell echo $* | tr a-z- A-Z_)_FLAGS)

bench-rings: TEST := TestRings ## the ring beside other libraries: lookup, movement, evenness
bench-watchers: TEST := TestWatchers ## a change of the ring to 1,000 and 5,000 watchers
bench-nodes: TEST := TestTenThousandNodes ## 10,000 nodes that beat, and 30 % of them vanishing
bench-moves: TEST := TestMoves ## 2 GB (BENCH_BYTES) as a cluster grows from 3 nodes to 4, beside the disk alone and Redis Cluster
bench-handover: TEST := TestHandover ## how long a join, a drain and a restart take, and what requests notice, with one to three replicas
bench-distance: TEST := TestDistance ## requests and fail-over with 2, 20 and 80 ms between hosts, about 45 minutes: root on Linux
bench-link: TEST := TestNarrowLink ## requests while slots move over a link of 10 Mbit/s, some minutes: root on Linux
bench-floating: TEST := TestFloatingAddresses ## a floating address when its holder stops, fails or is cut off, beside keepalived, some minutes: root on Linux
bench-values: TEST := TestLargeValues ## small values while values of 16 MiB are written, some minutes
bench-disk: TEST := TestDiskSpace ## disk space while the same keys are written again and again, and after they are deleted, some minutes
bench-import: TEST := TestImport ## 2 GB of SQLite databases into a cluster and out again, some minutes
bench-restarts: TEST := TestRestarts ## restarts of all nodes, a join and a drain: at a distance, over a narrow link, with twenty nodes: root on Linux
bench-scale: TEST := TestScale ## ten times the keys, values, slots and nodes beside the usual ones
bench-history: TEST := TestHistoryMemory ## the memory of members with 10,000 versions of the ring, some minutes
bench-replication: TEST := TestReplication ## updates of one, two and three replicas beside an append that is synced
bench-sqlite: TEST := TestSQLite ## a Python service with SQLite files, alone and behind today's and released sidecars; with Litestream if it is installed
bench-tenants: TEST := TestTenants ## 1,000, 10,000 and 100,000 small databases per node: idle cost, first touch, restart, fail-over, drain
bench-per-key: TEST := TestPerKey ## a program for each key, beside the program alone and the last release, with and without a sandbox: starts, requests, large files
bench-upload: TEST := TestUpload ## uploads of 1 MB to 1 GB, alone and beside small requests: the program alone, Stead, the last release, and SeaweedFS if it is installed
bench-sleeping: TEST := TestPerKeySleeping ## 1,000, 10,000 and 100,000 sleeping keys with a program for each
bench-deploy: TEST := TestDeploy ## a start and a request with and without a release; deploys of 100 MB to 100,000 sleeping keys
bench-greedy: TEST := TestGreedyTenant ## one program tries to take a node's memory, processes, CPU and /tmp, beside twenty that are served
bench-keys: TEST := TestKeys ## the ten largest of 1,000,000 keys, a query over 10,000 databases, a copy of 10 MB
bench-archive: TEST := TestArchive ## 100, 10,000 and 100,000 databases into a bucket and back, beside Litestream if it is installed: needs rclone
bench-balance: TEST := TestBalance ## tenants by Zipf's law, then a shift, on 4 and 10 nodes: balance=count beside balance=load, about 13 minutes
bench-neighbours: TEST := TestNeighbours ## one tenant sends 50 times the requests of the others: their p99 without it, with it, and with a limit, about a minute
bench-large: TEST := TestLargeDatabases ## databases of 1 GB behind sidecars: small and large writes, memory, fail-over, return
bench-sidecar: TEST := TestSidecar ## proxy and sidecar together, beside HAProxy twice in a row: CPU per request, about a minute
bench-domains: TEST := TestDomains ## a proxy with 10,000 hosts: its start, its memory, and CPU per request beside an earlier build
bench-client: TEST := TestClient ## a Go program that sends requests to the nodes itself, beside net/http and a proxy, about half a minute
bench-direct: TEST := TestDirect ## 1 GB down and up, directly between client and node and through the proxy

bench-alarms: ## 100,000 alarms while nodes are killed, drained and added; the cost of 10 million waiting ones: about ten minutes
	@go test -tags e2e -count=1 -v -timeout 30m -run '^TestAlarmsUnderFaults$$' ./tests/e2e -alarms 100000
	@go test -timeout 30m -run '^$$' -bench '^BenchmarkWaiting$$' -benchtime 30x ./nodesvc/alarms -waiting-slots 1000

bench-jobs: ## a migration of 100,000 SQLite tenants while nodes and the leader are killed, nodes drain and join, and tenants sign up
	@go test -tags e2e -count=1 -v -timeout 30m -run '^TestMigrationUnderFaults$$' ./tests/e2e -job-tenants 100000

bench-usage: ## usage and logs of 200 tenants beside their clients' own counts, through kills, a drain, restores and a rollback: five minutes
	@go test -tags e2e,bench -count=1 -v -timeout 30m -run '^TestUsageUnderLoad$$' ./tests/e2e

bench-restore: ## 10,000 SQLite tenants that a job has damaged, restored by one command while a node and the leader are killed
	@go test -tags e2e -count=1 -v -timeout 30m -run '^TestRestoreAllUnderFaults$$' ./tests/e2e -restore-tenants 10000

bench-peers: ## the key-value store beside etcd, and SQLite sidecars beside PostgreSQL, about eight minutes; the last line sums up
	@go test -c -tags bench -o bin/bench.test ./tests/bench && cd tests/bench && set -o pipefail && \
	../../bin/bench.test -test.run '^TestPeers$$' -test.timeout 2h $(PEERS_FLAGS) | grep --line-buffered -vx PASS

# JSON=1 prints an object a line; PROXY_FLAGS are those of tests/bench/proxies_test.go. The last line sums up.
bench-proxy: ## the proxy beside HAProxy, nginx and Caddy: CPU per request, about four minutes
	@go test -c -tags bench -o bin/bench.test ./tests/bench && cd tests/bench && \
	../../bin/bench.test -test.run '^TestProxies$$' -test.timeout 2h $(if $(JSON),-json) $(PROXY_FLAGS)

bench-proxy-latency: ## how long answers take at half the rate that saturates HAProxy
	@go test -c -tags bench -o bin/bench.test ./tests/bench && cd tests/bench && \
	../../bin/bench.test -test.run '^TestProxiesAtHalf$$' -test.timeout 2h $(PROXY_FLAGS)

bench-request: ## one request through the proxy, to nodes of HTTP/1.1 and by stead-mux: time and allocations
	@go test -run '^$$' -bench '^BenchmarkRequest$$' -benchmem -benchtime $(BENCHTIME) -count $(BENCHCOUNT) ./dataplane

bench-stream: ## 10 GB (STREAM_BYTES) up and down through a proxy, by mux and HTTP/1.1: what memory it takes
	@STREAM_BYTES=$${STREAM_BYTES:-10000000000} go test -count=1 -v -timeout 60m -run '^TestConstantMemory$$' ./dataplane

release: ## build the release in bin/release: archives, .deb and .rpm packages, Helm chart, SBOM, checksums; PLATFORMS for a few
	@.ci/release/build

image: ## build the container image from the binaries of `make release`
	@.ci/release/image

clean: ## remove what was built
	@rm -rf bin
