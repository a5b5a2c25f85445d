# Needs Go, make and git; everything else is fetched by Go. `make test` and `make console`
# also need Node.js 20.19 or newer with npm, for the console and the clients of that
# world, and `make test` openssl, for the certificates that deploy/ makes, and Chromium and
# PostgreSQL, which it installs on Debian; `go build ./...` and `go test ./...` do without. `make help` lists the
# targets.

GO       ?= go
FUZZTIME ?= 3s
# The code that an input reaches guides the fuzzers, which needs a build of its own. make test
# does without, to save that time: run make fuzz after a change to something that reads input.
GUIDED   ?= -gcflags=-d=libfuzzer
SOAKTIME ?= 10m
CHAOSTIME ?= 10m
REQUESTS ?= 100000
BENCH    ?= .
SCALE    ?= 1
ROUNDS   ?= 9
SIZES    ?= 10000,100000
# No debugger looks at what is built here. Without its tables, compiling and linking are faster.
GCFLAGS  := -gcflags=all=-dwarf=false
# The race detector needs a C compiler; Go says 0 where there is none. Its checks of
# unsafe pointers are off: they are slow in Badger and protobuf, and find no races.
RACE     := $(if $(filter 1,$(shell $(GO) env CGO_ENABLED)),-race '$(GCFLAGS) -d=checkptr=0')
# It also has each process wait for a second before it ends, and there are many. Huge pages
# for its own memory save it an eighth of its time.
export GORACE ?= atexit_sleep_ms=0 no_huge_pages_for_shadow=0
# It makes tests several times as slow, so `make test` runs these packages without it, and
# with it only those of their tests that are there for goroutines that share memory.
# `go test -race ./...` runs everything with it.
# The longest come first, as two packages are tested at once.
ALONE    := ./server/chaos ./cmd/... ./server/store ./engine/... ./schema/...
# The settings of a release, so that the binary, the tests and the release share what is
# compiled, and so do all checkouts on a machine. Builds that tests start inherit them.
TRIMMED  := GOFLAGS='$(GOFLAGS) -trimpath $(GCFLAGS)'
STATIC   := CGO_ENABLED=0 $(TRIMMED)
# The race detector's own memory grows with the heap, so only their builds get more.
RACED     = $(TRIMMED) GOGC=300 $(GO) test -vet=off -exec 'env GOGC=100' $(RACE)
MEASURE   = $(GO) test -p 1 -run '^$$' -bench '$(BENCH)' -timeout 0
lint test-deploy bench: export CGO_ENABLED := 0
lint test-deploy bench: export GOFLAGS += -trimpath $(GCFLAGS)
# Compiling, linking and analyzing take less time with more memory.
build lint fuzz test-deploy test-alone test-requests: export GOGC ?= 300
# Memory that a test frees stays mapped, as the next test needs it again.
lint fuzz test-deploy test-alone test-requests test-race test-race-chosen: export GODEBUG ?= madvdontneed=0

.DEFAULT_GOAL := help
.PHONY: help build console console-test console-e2e vscode demo test lint fmt gen fuzz soak chaos bench dist clean

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-12s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

build: ## build bin/pemba
	$(STATIC) $(GO) build -ldflags=-w -o bin/pemba ./cmd/pemba

# npm installs when the lock file is newer than what it installed.
console/node_modules/.package-lock.json: console/package-lock.json
	cd console && npm ci --prefer-offline --no-audit --no-fund && touch node_modules/.package-lock.json

console: console/node_modules/.package-lock.json ## build the web console into console/pages.zip, which is in every build; needs Node.js 20.19 or newer
	cd console && npm run --silent build
	$(GO) run ./console/pack

console-test: console/node_modules/.package-lock.json ## lint, types and unit tests of the console, and whether pages.zip is that of its sources
	$(GO) test ./console/...
	cd console && npm run --silent lint && npm run --silent types && npm run --silent test

console-e2e: console build chromium ## the console, as it was built, in Chromium against a real server
	$(MAKE) test-browser

chromium:
	@test -x /usr/bin/chromium-headless-shell || { apt-get update && apt-get install -y chromium-headless-shell; } || test -x /usr/bin/chromium

editors/vscode/node_modules/.package-lock.json: editors/vscode/package-lock.json
	cd editors/vscode && npm ci --prefer-offline --no-audit --no-fund && touch node_modules/.package-lock.json

vscode: editors/vscode/node_modules/.package-lock.json ## build the extension for VS Code, bin/pemba.vsix; needs Node.js
	mkdir -p bin && cd editors/vscode && npm run --silent build && node pack.js ../../bin/pemba.vsix $(VERSION)

# For the tests of pemba sync, which start a server of their own.
/usr/lib/postgresql:
	apt-get update && apt-get install -y --no-install-recommends postgresql

demo: build ## serve a made-up company with its console and a service's portal; Ctrl-C ends it
	bin/pemba demo

# Whatever installs something or writes into the tree comes first. Then two parts run at a
# time, as each waits now and then; the longest begin. Fuzzers get a number of inputs: with a
# duration, Go's fuzzer now and then reports its own deadline as a failure.
PARTS := test-browser test-alone test-race test-requests test-deploy test-node test-race-chosen fuzz lint
.PHONY: $(PARTS) chromium test-tools

# One after the other, because apt runs once at a time.
test-tools:
	$(MAKE) -j 1 console/node_modules/.package-lock.json vscode chromium /usr/lib/postgresql

test: ## everything that has to pass before a change lands
	@test -n "$(RACE)" || echo "no C compiler: the tests run without the race detector"
	$(MAKE) -j 2 test-tools build
	$(GO) test ./console/...
	$(MAKE) console build
	$(MAKE) -j 2 $(if $(filter output-sync,$(.FEATURES)),-O) GUIDED= FUZZTIME=20000x $(PARTS)

test-browser:
	cd console && npm run --silent e2e

test-node: console-test
	cd editors/vscode && npm run --silent test

test-deploy:
	cd deploy && $(GO) test -timeout 30m ./...

test-requests:
	PEMBA_REQUESTS=$(REQUESTS) $(STATIC) $(GO) test -vet=off -timeout 30m -run '^(TestWorlds|TestRandomRequests)$$' ./server

test-alone:
	PEMBA_CLIENTS=1 $(STATIC) $(GO) test -vet=off -timeout 30m $(ALONE)

test-race:
	PEMBA_CLIENTS=1 $(RACED) -timeout 30m ./server ./server/replica $(filter-out $(shell $(GO) list $(ALONE) ./server ./server/replica),$(shell $(GO) list ./...))

test-race-chosen:
	$(RACED) -run '(Race|Beside|InFlight|Hears)$$' ./server/store
	$(RACED) -run '^TestServeScript$$/^(serve|peers|schedule)$$' ./cmd/pemba

lint: ## gofmt, go vet, staticcheck, errcheck, ineffassign
	@bad=$$(gofmt -l .); test -z "$$bad" || { echo "not gofmt-ed: $$bad (make fmt)"; exit 1; }
	$(GO) vet ./...
	$(GO) tool staticcheck ./...
	$(GO) tool errcheck ./...
	$(GO) tool ineffassign ./...
	cd deploy && $(GO) vet ./... && for tool in staticcheck errcheck ineffassign; do $$($(GO) -C .. tool -n $$tool) ./... || exit 1; done

fmt: ## format all Go files
	gofmt -w .

gen: console/node_modules/.package-lock.json ## make what is generated from server/api/**/*.proto again
	cd server/api && $(GO) run ./generate
	cd console && npm run --silent gen

# One build for all targets, in which the packages that have them guide the fuzzers: `go
# test -fuzz` makes one for each, and builds every library again.
fuzz: ## every fuzz target, FUZZTIME=3s each
	@tmp=$$(mktemp -d) && trap 'rm -rf "$$tmp"' EXIT && cache=$$($(GO) env GOCACHE)/fuzz/$$($(GO) list -m) && \
	dirs=$$(grep -rl --include='*_test.go' '^func Fuzz' cmd engine schema server | xargs -n 1 dirname | sort -u) && \
	$(STATIC) $(GO) test -c -vet=off -ldflags=-w $(GUIDED) -o "$$tmp/" $$(printf './%s ' $$dirs) && \
	for dir in $$dirs; do \
		binary=$$tmp/$$(basename "$$dir").test; \
		for target in $$(cd "$$dir" && "$$binary" -test.list '^Fuzz'); do \
			echo "$(GO) test -run '^$$' -fuzz '^$$target\$$' -fuzztime $(FUZZTIME) -fuzzminimizetime 1x ./$$dir"; \
			(cd "$$dir" && "$$binary" -test.run '^$$' -test.fuzz "^$$target\$$" -test.fuzztime $(FUZZTIME) \
				-test.fuzzminimizetime 1x -test.fuzzcachedir "$$cache/$$dir") || exit 1; \
		done; \
	done

soak: ## random worlds against the reference, kills under load, SOAKTIME=10m
	PEMBA_SOAK=$(SOAKTIME) $(GO) test -v -timeout 0 -p 1 -run '^(TestWorlds|TestCrash|TestShortage)$$' ./engine ./server/store ./server/replica

chaos: ## clusters of real processes under faults, CHAOSTIME=10m
	PEMBA_CHAOS=$(CHAOSTIME) $(GO) test -v -timeout 0 -count=1 -run '^TestLong$$' ./server/chaos

bench: ## benchmarks, BENCH=regexp, SCALE=times the data, ROUNDS=turns of each contender, SIZES=relationships in the stores, GROW=relationships that a node imports
	$(MEASURE) -benchmem ./engine/...
	$(MEASURE) -benchmem ./schema ./schema/syntax -scale $(SCALE)
	$(MEASURE) -benchmem ./server/store -scale $(SCALE) -sizes $(SIZES)
	$(MEASURE) -benchtime $(ROUNDS)x ./server ./server/portal -scale $(SCALE)
	$(MEASURE) -benchtime 1x ./server/chaos -scale $(SCALE)
	$(MEASURE) ./server/replica -scale $(SCALE) $(if $(GROW),-grow $(GROW)) $(if $(PART),-part $(PART))
	PEMBA_CLIENTS=$(wildcard /usr/lib/postgresql) $(MEASURE) -benchtime 3x ./cmd/pemba -scale $(SCALE)

dist: ## the files of a release, in dist/, VERSION=0.2.0
	cd deploy && $(GO) run ./dist -version '$(VERSION)' -out ../dist

clean: ## remove what make built
	rm -rf bin dist
