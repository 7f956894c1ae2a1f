# Bare `make` prints the everyday targets. The included files have the others.
.DEFAULT_GOAL := help
SHELL := /bin/bash
MAKEFLAGS += --no-print-directory

# All builds have these flags, so that `make run`, the tests, CI and releases share Go's build cache. With -trimpath, the cache also serves
# other clones and earlier commits. Stack traces and profiles need no DWARF. With gcstart, the compiler collects no garbage before it has
# 512 MiB, which saves a tenth of its time, and does not change what it makes.
BUILD_FLAGS := -trimpath '-gcflags=all=-dwarf=false -d=gcstart=512' -ldflags=-w
export GOFLAGS := $(strip $(BUILD_FLAGS) $(filter-out $(BUILD_FLAGS),$(shell go env GOFLAGS 2>/dev/null)))
export CGO_ENABLED := 0

include tests/tiers.mk tests/checks.mk tests/bench/bench.mk .ci/lint/lint.mk .ci/release/release.mk

.PHONY: run build test test-all stress check lint reference release env clean help help-all

run: build ## run a whole cluster on loopback: 3 control members, 2 proxies, 3 nodes
	@bin/stead dev

build: ## build bin/stead
	@echo 'compiling bin/stead; the first time, this takes a few minutes'
	@go build -o bin/stead ./cmd/stead

test: test-short ## the short tests, in a few minutes; names those that it leaves out because a program is missing

test-all: ## all tests, in up to three hours: installs what they need, as root on Debian, and later repeats only the parts that failed
	@.ci/run --all

stress: test-stress ## repeat the tests of the packages that have changed SINCE a commit, or of PACKAGES, on a starved CPU

check: lint-go ## format, vet, staticcheck, architecture rules, the mutants
	@go test -count=1 -vet=off ./tests ./tests/chaos/mutants

lint: ## the Python and JavaScript sources; .ci/run installs flake8, mypy, eslint and tsc
	@$(MAKE) --jobs 2 lint-python lint-js

reference: ## generate the pages in docs/reference that come from the code, and openapi.json
	@go test -count=1 -vet=off -run '^TestReference' $$(grep -rl --include='*_test.go' 'reference\.Check(' . | xargs dirname | sort -u) -update-docs

release: ## build the release in bin/release: archives, .deb and .rpm packages, Helm chart, SBOM, checksums; PLATFORMS for a few
	@.ci/release/build

env: ## print the build flags, for your own go commands: eval "$(make env)"
	@printf 'export CGO_ENABLED=%q GOFLAGS=%q\n' "$$CGO_ENABLED" "$$GOFLAGS"

clean: ## remove what was built
	@rm -rf bin

LIST_TARGETS = sed -nE 's/^([a-z0-9-]+):.*\#\# /\1\t/p' $(1) | expand -t 21

help:
	@$(call LIST_TARGETS,Makefile)

help-all: ## print all targets: also the parts of the tests, long checks and benchmarks
	@for file in $(MAKEFILE_LIST); do echo "== $$file"; $(call LIST_TARGETS,$$file); done
