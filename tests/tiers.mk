# The parts of the three tiers of tests. .ci/run lists the parts of CI and of `make test-all`; docs/internals/testing.md explains them.

PYTHON ?= python3
# What differs from this commit counts as changed.
SINCE ?= $(shell git rev-parse --quiet --verify '@{upstream}' 2>/dev/null || echo HEAD)

.PHONY: watchdog test-short test-bare test-left-out test-race test-go test-packages test-js test-python test-long test-long-race e2e-binary e2e
.PHONY: test-processes e2e-short e2e-compat test-state test-release e2e-install e2e-kubernetes e2e-units test-programs
.PHONY: test-images ordinary-sample test-ordinary test-bad-days damage-sample soak-sample test-without-io-uring test-stress

# Tests that lack a program or a privilege are left out, and named at the end. With COMPLETE=1, as in CI, that is a failure.
REPORT = go run ./tests/internal/report $(if $(COMPLETE),-complete) $(if $(TIMES_FILE),-times '$(TIMES_FILE)')
LEFT_OUT = $(if $(COMPLETE),!) echo 'left out:'

# `make check` vets. `make model` and SIM_REPLAY run the tests in SKIPPED.
SKIPPED := ModelWithinLargeBounds|ReplayTranscript
GO_TEST = go test -json -vet=off -p 4 -skip '^Test($(SKIPPED))$$'

# If no test of a package begins or ends for this long, those that run have failed. Some tests with processes first compile a release.
HANG_TIME = 10m
WATCHED = -count=1 -timeout 45m -exec "'$(CURDIR)/bin/watchdog' $(HANG_TIME)"

watchdog:
	@go build -o bin/watchdog ./tests/internal/watchdog

# Only the race detector needs cgo. The tag keeps Pebble from compiling zstd's C code then.
RACE_TAGS := pebblegozstd
GO_TEST_RACE = CGO_ENABLED=1 $(GO_TEST) -race -tags $(RACE_TAGS)
# Up to this size, the race detector clears its notes on an allocation in place. Otherwise it maps them again, and each page faults.
export GORACE ?= clear_shadow_mmap_threshold=67108864
# The tests of these packages have nothing for the race detector to find, or would take ten times as long with it.
# The issuer's tests run Let's Encrypt's Pebble, which has a race of its own.
UNRACED := ./nodesvc/internal/state/stops ./nodesvc/internal/simulation ./api/ownership ./api/ring ./internal/control/fsm ./internal/control/liveness \
	$(addprefix ./internal/control/fsm/,archives clusterinfo history ringstate sharedlist tenants wanttable) \
	./controlplane/internal/membership ./internal/control/planner ./internal/shardkey ./internal/http/wire ./internal/testkit/history ./controlplane/internal/issuer \
	./tests ./tests/internal/report ./internal/keysettings

# The packages whose tests take longest begin first.
SLOWEST := ./controlplane ./nodesvc/internal/simulation ./nodesvc/internal/state/stops ./nodesvc/sidecar ./dataplane ./cmd/stead ./nodesvc/internal/state/sqlite \
	./nodesvc/internal/state/sqlite/dbfile ./nodesvc/internal/state/keydir ./tests/observability
# These have no build tag, but run clusters of real processes.
STATE_TESTS := ./tests/compat ./tests/twin
LISTED = $(patsubst github.com/stead-io/stead/%,./%,$(shell go list -e $(SLOWEST) ./...))
# Without a build tag these have only a doc.go, and `make test-long` must not look for its tests there.
TAGGED_TESTS := ./tests/e2e ./tests/bench
TESTED = $(filter-out $(STATE_TESTS) $(TAGGED_TESTS),$(LISTED))
RACED = $(filter-out $(UNRACED),$(TESTED))

# The short tests

# Go's test cache sees neither which programs are installed, nor the scripts that a test's child process reads. It does see the flag
# -skip, so their checksum is added there, as the name of a test that does not exist.
UNSEEN_INPUTS = $(shell tests/unseen-inputs | cksum | tr ' ' _)
SHORT = -short -timeout 15m -skip '^Test($(SKIPPED)|$(UNSEEN_INPUTS))$$' $(if $(COMPLETE),-count=1) $(TEST_FLAGS)

SHORT_TESTS = $(GO_TEST) $(SHORT) $(TESTED) || failed=1
README_TESTS = STEAD_TEST_BINARY='$(CURDIR)/bin/stead' $(GO_TEST) -tags e2e -count=1 \
	-run '^TestReadme$$/^(basic_uses|tenants)$$' ./tests/e2e || failed=1

# The tests of Node.js and Python mostly wait, so they run beside those of Go. Their output comes before the report's last lines.
test-short: build
	@set -o pipefail; { \
		$(MAKE) test-packages >bin/test-packages.log 2>&1 & \
		$(SHORT_TESTS); \
		$(README_TESTS); \
		wait $$! || failed=1; \
		cat bin/test-packages.log; \
		exit $${failed:-0}; \
	} | $(REPORT) -short -left-out bin/left-out

test-bare: ## `make test` with only Go, make and Debian's essential programs in PATH
	@.ci/bare $(MAKE) test TEST_FLAGS=-count=1

# test-race runs what was left out in the other packages.
test-left-out: ## after test-bare: the tests of Node.js and Python, and those that it has left out in packages without the race detector
	@set -o pipefail; left=$$(grep -F $(foreach dir,$(UNRACED),-e '$(dir) ') bin/left-out | sort -u) || { echo 'run `make test-bare` first'; exit 1; }; \
	{ \
		$(MAKE) test-packages >bin/test-packages.log 2>&1 & \
		$(GO_TEST) $(SHORT) -run "^($$(cut -d ' ' -f 2 <<<"$$left" | paste -sd '|'))\$$" $$(cut -d ' ' -f 1 <<<"$$left" | uniq) || failed=1; \
		wait $$! || failed=1; \
		cat bin/test-packages.log; \
		exit $${failed:-0}; \
	} | $(REPORT) -short

test-race: ## the short tests of Go with the race detector, which needs a C compiler
	@set -o pipefail; $(GO_TEST_RACE) $(SHORT) $(RACED) | $(REPORT) -short

test-go: ## the short tests of the Go packages
	@set -o pipefail; { $(SHORT_TESTS); exit $${failed:-0}; } | $(REPORT) -short

test-packages: ## the tests of the packages for Node.js and Python
	@$(MAKE) --keep-going --jobs 2 --output-sync test-js test-python

test-js:
	@if ! command -v node >/dev/null || ! command -v npm >/dev/null; then \
		$(LEFT_OUT) 'Node.js and npm are not installed (the tests of api/js)'; exit; \
	fi; \
	$(MAKE) -s api/js/node_modules && cd api/js || exit; \
	output=$$(NO_COLOR=1 node --test --test-reporter=spec --test-timeout=300000 test/*.test.js test/client/*.test.js 2>&1) || \
		{ grep -v '^ *✔' <<<"$$output"; exit 1; }; \
	count() { sed -n "s/^ℹ $$1 //p" <<<"$$output" | tail -n 1; }; \
	echo "Node.js: $$(count pass) passed, $$(count fail) failed, $$(count skipped) skipped"

test-python:
	@if command -v $(PYTHON) >/dev/null; then cd api/python && $(PYTHON) -m tests $(if $(COMPLETE),--complete); \
	else $(LEFT_OUT) '$(PYTHON) is not installed (the tests of api/python)'; fi

# What the tests need; the package has no dependencies.
api/js/node_modules: api/js/package-lock.json
	@npm ci --prefix api/js --silent --no-audit --no-fund && touch $@

# The long tests

# This sets the shell's variable long to the arguments that select the long tests of some directories.
FIND_LONG = long=$$(go run ./tests/internal/long $(1)) || exit

test-long: watchdog ## the tests that `make test` leaves out or makes smaller, whole
	@set -o pipefail; $(call FIND_LONG,$(TESTED)); $(GO_TEST) $(WATCHED) $$long | $(REPORT)

# These compute in one goroutine, and take minutes with the race detector.
COMPUTING := ThirtyDays|RandomChanges|CronWhenClocksAreSet

test-long-race: watchdog ## the same, with the race detector where it can find something
	@set -o pipefail; { \
		$(call FIND_LONG,$(RACED)); $(GO_TEST_RACE) $(WATCHED) -skip '^Test($(SKIPPED)|$(COMPUTING))$$' $$long || failed=1; \
		$(GO_TEST) $(WATCHED) $$long -run '^Test($(COMPUTING))$$' || failed=1; \
		$(call FIND_LONG,$(UNRACED)); $(GO_TEST) $(WATCHED) $$long || failed=1; \
		exit $${failed:-0}; \
	} | $(REPORT)

# The tests with real processes

# They have a binary of their own, which `make build` does not replace while they run.
WITH_BINARY = STEAD_TEST_BINARY='$(CURDIR)/bin/e2e/stead'
# One package at a time: its clusters keep two cores busy, and others beside them would miss deadlines.
GO_E2E = $(WITH_BINARY) $(GO_TEST) -tags e2e $(WATCHED) -p 1 -parallel $(CLUSTERS)
# How many tests run at a time. Those of installations and images have larger clusters.
CLUSTERS = 4
e2e-install test-images: CLUSTERS = 3

e2e-binary: watchdog
	@go build -o bin/e2e/stead ./cmd/stead

e2e: ## all tests with real processes
	@$(MAKE) --keep-going --jobs 1 test-processes test-release test-state test-programs test-ordinary test-images test-bad-days damage-sample

test-processes: e2e-binary ## tests/e2e: kill -9, restarts, real input, the examples of the docs
	@set -o pipefail; $(GO_E2E) ./tests/e2e | $(REPORT)

# A fresh clone does not know which commits CI has seen, so those of the last four hours before HEAD count as new too.
NEW_SINCE = $(or $(shell git rev-list -1 --before=$$(($$(git log -1 --format=%ct) - 4 * 3600)) '$(SINCE)'),$(SINCE))

e2e-short: e2e-binary ## of tests/e2e, some for each feature, and more for the features that have changed
	@set -o pipefail; chosen=$$(go run ./tests/internal/features '$(NEW_SINCE)') && $(GO_E2E) -short "$$chosen" ./tests/e2e | $(REPORT) -short

e2e-compat: e2e-binary ## today's binary on the files of each release
	@set -o pipefail; $(GO_E2E) -short ./tests/compat | $(REPORT) -short

test-state: e2e-binary ## the same in full, the last release's binary on today's files, and a service beside its twin; needs a C compiler
	@set -o pipefail; $(WITH_BINARY) $(GO_TEST_RACE) $(WATCHED) $(STATE_TESTS) | $(REPORT)

test-release: ## e2e-install, e2e-kubernetes and e2e-units: root on Linux
	@$(MAKE) --keep-going --jobs 1 e2e-install e2e-kubernetes e2e-units

e2e-install: HANG_TIME = 15m
e2e-install e2e-kubernetes e2e-units: e2e-%: e2e-binary
	@set -o pipefail; $(GO_E2E) $(RELEASE_FLAGS) ./tests/$* | $(REPORT)

test-programs: e2e-binary ## Fossil and DokuWiki behind sidecars
	@set -o pipefail; $(GO_E2E) -run '^Test(Fossil|PerKeyDokuWiki)$$' ./tests/programs -programs-writes 2 -programs-keys 4 | $(REPORT)

ordinary-sample: e2e-binary ## a hurried round of `make ordinary` for DokuWiki and Redis, about a minute
	@set -o pipefail; $(GO_E2E) -run '^TestOrdinaryDay$$' ./tests/ordinary -ordinary-programs 'dokuwiki redis' | $(REPORT)

test-images: e2e-binary ## `make images` and `make undo` without their progress
	@set -o pipefail; $(GO_E2E) -run '^Test(LifeOfImages|UndoOfDeletion)$$' ./tests/ordinary | $(REPORT)

test-ordinary: e2e-binary ## one round of `make ordinary` for all programs, about ten minutes
	@set -o pipefail; $(GO_E2E) -run '^TestOrdinaryDay$$' ./tests/ordinary -ordinary-time 1m | $(REPORT)

test-bad-days: e2e-binary ## `make bad-days` without its table
	@set -o pipefail; $(GO_E2E) ./tests/baddays | $(REPORT)

damage-sample: e2e-binary ## a sample of the matrix, about two minutes: DAMAGE_SEED (71)
	@set -o pipefail; $(GO_E2E) ./tests/damage -damage-time 1m -damage-parallel 4 -damage-seed $(or $(DAMAGE_SEED),71) | $(REPORT)

soak-sample: e2e-binary ## one minute of `make soak`
	@set -o pipefail; $(GO_E2E) ./tests/soak | $(REPORT)

test-without-io-uring: e2e-binary ## the proxy's tests with the race detector, and the clients' conformance, where the kernel refuses io_uring: root on Linux
	@go build -o bin/noiouring ./tests/internal/noiouring
	@set -o pipefail; { \
		bin/noiouring env $(GO_TEST_RACE) $(WATCHED) ./dataplane/... ./internal/http/poller || failed=1; \
		bin/noiouring env $(GO_E2E) -run '^TestConformance' ./tests/e2e || failed=1; \
		exit $${failed:-0}; \
	} | $(REPORT)

# Stress

STRESS_TIME ?= 10m
# These need root or programs that others wrote, and the machine to themselves.
UNSTRESSED := tests/install tests/kubernetes tests/units tests/programs tests/ordinary tests/baddays tests/soak

test-stress: e2e-binary
	@set -o pipefail; $(WITH_BINARY) go run ./tests/internal/stress -time $(STRESS_TIME) -since '$(SINCE)' -except '$(UNSTRESSED)' \
		-tags $(RACE_TAGS),e2e -hang-time $(HANG_TIME) -skip '^Test($(SKIPPED))$$' $(if $(RACE),-race) $(STRESS_FLAGS) $(PACKAGES) | $(REPORT)
