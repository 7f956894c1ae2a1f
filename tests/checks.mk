# The long checks that no tier runs, and parts of the tiers with their whole output. The comments of their packages describe them.

CHAOS_TIME ?= 60s
CHAOS_FOLDER ?= bin/chaos/$(shell date +%Y%m%d-%H%M%S)
FUZZTIME ?= 60s
MUTANT_TIME ?= 4m
ORDINARY_TIME ?= 4m
SERVICES_TIME ?= 10m
SOAK_TIME ?= 30m
TWIN_TIME ?= 5m

.PHONY: images undo debian-kernel bad-days ordinary programs units kubernetes test-install conformance model model-releases sim sim-mutants chaos chaos-mutants twin
.PHONY: chaos-services twin-mutants audit-mutants damage damage-mutants fuzz soak

# .ci/tools installs rclone there if Debian's is too old.
ordinary images undo test-install: export PATH := $(CURDIR)/bin/rclone/only:$(PATH)

ordinary: ORDINARY_BINARY ?= $(STEAD_TEST_BINARY)
ordinary: ## programs that others wrote, without a fault: fails on any warning, and prints the costs; ORDINARY_TIME (4m), root on Linux
	@cd tests/ordinary && STEAD_TEST_BINARY='$(abspath $(ORDINARY_BINARY))' go test -tags e2e -vet=off -count=1 -v -timeout 0 \
		-run '^TestOrdinaryDay$$' \
		-ordinary-time $(ORDINARY_TIME) -ordinary-programs '$(ORDINARY_PROGRAMS)' -ordinary-logs '$(abspath $(ORDINARY_LOGS))'

undo: ## such programs after rm -rf of their data, and stead keys put-back: ORDINARY_PROGRAMS, root on Linux
	@cd tests/ordinary && go test -tags e2e -vet=off -count=1 -v -timeout 45m -run '^TestUndoOfDeletion$$' -ordinary-programs '$(ORDINARY_PROGRAMS)'

images: ## such programs as container images, through a kill, a drain, a rollback, an import and a rebuild: ORDINARY_PROGRAMS, root on Linux
	@cd tests/ordinary && go test -tags e2e -vet=off -count=1 -v -timeout 45m -run '^TestLifeOfImages$$' -ordinary-programs '$(ORDINARY_PROGRAMS)'

debian-kernel: e2e-binary ## the tests of images and of their networks on Debian's kernel, in qemu; root on Debian
	@go test -tags e2e -vet=off -c -o bin/e2e/tests ./tests/e2e
	@tests/kernel/run 0 bin/e2e/stead tests/e2e bin/e2e/tests -test.v -test.run '^Test(OwnNetwork|VisitorsOfImageAreNotLocal|LikeDocker)$$'
	@go test -vet=off -c -o bin/e2e/tests ./nodesvc/internal/supervision/process
	@tests/kernel/run 65534 bin/e2e/stead nodesvc/internal/supervision/process bin/e2e/tests -test.v -test.run 'Root|Layers|User|Image|StopSignal|Guests|First'

soak: ## proxies with slow, vanishing and half-closed clients, and nodes that die: SOAK_TIME (30m), on Linux
	@go test -tags e2e -vet=off -count=1 -v -timeout 0 ./tests/soak -soak-time $(SOAK_TIME) $(SOAK_FLAGS)

bad-days: ## a hung disk, a full disk, a greedy tenant, a pause, a lost machine and cuts in the network: about 20 minutes, root on Linux
	@cd tests/baddays && go test -tags e2e -vet=off -count=1 -v -timeout 2h $(BAD_DAYS_FLAGS)

programs: tests/programs/testdata/node/node_modules ## programs that others wrote, behind sidecars and under faults: about ten minutes
	@go test -tags e2e -count=1 -v -timeout 3h ./tests/programs $(PROGRAMS_FLAGS)

tests/programs/testdata/node/node_modules: tests/programs/testdata/node/package-lock.json
	@npm ci --prefix $(@D) --ignore-scripts --silent --no-audit --no-fund && touch $@

units: ## the units of docs/systemd under a systemd of their own, with each fault: a part of e2e, about a minute, root on Linux
	@go test -tags e2e -count=1 -v -timeout 5m ./tests/units

kubernetes: ## the Helm chart, whose pods run as processes: a part of e2e, about a minute; root on Linux, and Helm
	@go test -tags e2e -count=1 -v -timeout 10m ./tests/kubernetes

test-install: ## the packages on three Debian machines, the image, and the module: a part of e2e, about twenty minutes, root on Linux
	@go test -tags e2e -count=1 -v -timeout 45m ./tests/install $(INSTALL_FLAGS)

conformance: ## the same requests through a proxy and by the client libraries, also under faults: a part of e2e, about two minutes
	@go test -tags e2e -count=1 -v -timeout 20m -run '^TestConformance' ./tests/e2e

model: ## the ownership protocol within large bounds: up to 25 million states each, 6 GB, about an hour
	@GOMEMLIMIT=7GiB go test -count=1 -v -timeout 3h -run '^TestModelWithinLargeBounds$$' ./api/ownership -large

model-releases: ## all sequences of eight deploys, rollbacks and other steps on one key, and the mutants: 13 GB, about half an hour
	@GOMEMLIMIT=13GiB go test -count=1 -v -timeout 3h -run '^Test(Search|Mutants)$$' ./internal/keysettings -search-steps 8

sim: ## a cluster in one process under seeded faults: SIM_SEEDS (20) scenes of three minutes, from SIM_SEED on
	@SIM_SEEDS=$${SIM_SEEDS:-20} go test -count=1 -v -timeout 3h -run '^TestSimulation$$' ./nodesvc/internal/simulation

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

chaos-services: ## two services with the same keys and ids of nodes, under faults and restores, while a third comes and goes: SERVICES_TIME (10m)
	@cd tests/e2e && go test -tags e2e -vet=off -count=1 -v -timeout 0 -run '^TestServicesUnderFaults$$' \
		-services-time $(SERVICES_TIME) -faults-seed $(or $(SERVICES_SEED),0)

chaos-mutants: ## chaos with nodes or members whose protocol is broken, MUTANT_TIME (4m) each: says which of them it found out
	@for mutant in $${MUTANTS:-$$(go run ./tests/chaos/mutants)}; do \
		variables=$$(go run ./tests/chaos/mutants $$mutant bin/stead-$$mutant) || exit 1; \
		env CHAOS_EXPECT=violation $$variables $(MAKE) chaos \
			CHAOS_TIME=$(MUTANT_TIME) CHAOS_FOLDER=$(CHAOS_FOLDER)-$$mutant >/dev/null; \
		echo "$$mutant: $$(grep -hoE 'found, as expected:.*|no violation was found.*' $(CHAOS_FOLDER)-$$mutant/log)"; \
	done

# tests/twin/doc.go names the other variables.
twin: export TWIN_STEPS := $(value TWIN_STEPS)
twin: export TWIN_SKIP := $(value TWIN_SKIP)
twin: ## the same requests to a service with SQLite and plain files, alone and behind sidecars under faults: TWIN_TIME (5m)
	@cd tests/twin && go test -count=1 -v -timeout 0 -parallel 6 -run '^TestTwins$$/$(TWIN_ONLY)' -twin-time $(TWIN_TIME) -twin-seed $(or $(TWIN_SEED),0) \
		-twin-binary '$(abspath $(TWIN_BINARY))' -twin-steps "$$TWIN_STEPS" -twin-skip "$$TWIN_SKIP" $(TWIN_FLAGS)

twin-mutants: ## the twin test with sidecars that are broken on purpose, at most MUTANT_TIME (4m) each: fails unless it finds them all
	@for mutant in $${MUTANTS:-$$(go run ./tests/chaos/mutants twin)}; do \
		go run ./tests/chaos/mutants $$mutant bin/stead-$$mutant >/dev/null || exit 1; \
		$(MAKE) twin TWIN_BINARY=bin/stead-$$mutant TWIN_TIME=$(MUTANT_TIME) $$(go run ./tests/chaos/mutants twin $$mutant) \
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

damage-mutants: ## the matrix with nodes that lack one rule against damage each: fails unless it finds them all
	@set -o pipefail; go run ./tests/chaos/mutants damage | grep -E "^($$(echo $${MUTANTS:-[a-z-]+} | tr ' ' '|')) " | while read -r mutant outcome cells; do \
		go run ./tests/chaos/mutants $$mutant bin/stead-$$mutant >/dev/null || exit 1; \
		STEAD_TEST_BINARY=$(CURDIR)/bin/stead-$$mutant $(MAKE) damage DAMAGE_CELLS="$$cells" >bin/damage-$$mutant.log 2>&1 </dev/null; \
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
