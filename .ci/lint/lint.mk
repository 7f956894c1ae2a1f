# The linters of `make check` and `make lint`.

# No file is left out for having one of these.
ALL_TAGS := e2e,bench,chaos

.PHONY: lint-go lint-python lint-js

lint-go: ## format, vet and staticcheck
	@unformatted=$$(gofmt -l $$(git ls-files '*.go')); \
	if [ -n "$$unformatted" ]; then echo "not gofmt-ed:"; echo "$$unformatted"; exit 1; fi
	@go vet -tags $(ALL_TAGS) ./...
	@go tool staticcheck -tags $(ALL_TAGS) ./...

lint-python: ## flake8 and mypy
	@flake8 --config .ci/lint/flake8 $$(git ls-files '*.py')
	@mypy --config-file .ci/lint/mypy.ini --no-error-summary

lint-js: api/js/node_modules ## eslint and tsc
	@.ci/lint/node_modules/.bin/eslint --config .ci/lint/eslint.config.js $$(git ls-files '*.js' '*.mjs')
	@.ci/lint/node_modules/.bin/tsc --project .ci/lint
	@.ci/lint/node_modules/.bin/tsc --project .ci/lint/tsconfig.programs.json
	@.ci/lint/node_modules/.bin/tsc --project .ci/lint/tsconfig.browser.json
