# The only door: `make help` lists the targets.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

MODULES := proto internal cli services/gateway services/query services/storage services/live services/allinone tests
# DuckDB's Arrow functions need the tag in every build that links the query role.
TAGS := duckdb_arrow
TESTTAGS := duckdb_arrow,invariants
# The tests are some 140 programs: mold links them in half the time of the usual linker, gold in two thirds. Vetting is a part of make lint.
LINKER := $(firstword $(foreach l,mold gold,$(if $(shell command -v ld.$(l)),$(l))))
# Their information for debuggers, which the linker drops, is not written: an eighth of the time of compiling.
NODWARF := -gcflags=all=-dwarf=false
# The race detector makes bcrypt's cipher ten times slower, and each login waits for it. No goroutines share a cipher.
RACE := -race $(NODWARF) -gcflags=golang.org/x/crypto/blowfish=-race=false
TESTFLAGS := -tags $(TESTTAGS) $(RACE) $(if $(LINKER),-ldflags=-extldflags=-fuse-ld=$(LINKER))
# cgo links DuckDB statically (C++) and compiles PostgreSQL's parser.
export CGO_ENABLED := 1

# Tags such as proto/v1.2.0 are those of Go modules.
VERSION := $(shell git describe --tags --match 'v[0-9]*' --always --dirty 2>/dev/null || echo dev)
LDFLAGS := -X main.version=$(VERSION)

DATA ?= ../shared/data/ubuntu-irc
ROUNDS ?= 10
DIR ?= certs
USERS ?= 100000
RUNS ?= 120
SEEDS ?= 50
STATEMENTS ?= 200000
RELEASED ?= ../shared/released
EVERYDAY ?= ../shared/bench
TARGET ?= cluster
TIMES ?= 9
# The linter looks at what is newer than this commit.
LINT_FROM ?= ca13603
# The version an upgrade starts from.
FROM ?= $(shell git describe --tags --match 'v[0-9]*' --abbrev=0 2>/dev/null)
FUZZTIME ?= 10m

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-zA-Z_-]+:.*## /{printf "  %-14s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: compilers toolchain
compilers:
	@command -v go >/dev/null || { echo "Go 1.26 or newer is needed: https://go.dev/dl"; exit 1; }
	@command -v gcc >/dev/null && command -v g++ >/dev/null || { echo "gcc and g++ are needed (Debian: apt-get install build-essential)"; exit 1; }
toolchain: compilers
	@$(MAKE) -s bin/modules
# Go asks for as many modules at a time as it has processors, and mostly waits for answers. With two, that took minutes.
bin/modules: go.work go.work.sum $(wildcard */go.sum services/*/go.sum)
	@mkdir -p bin
	@GOMAXPROCS=64 go list -deps -test -tags $(TESTTAGS) work >/dev/null
	@touch $@

.PHONY: build
build: toolchain ## build the server, the shell and the nodes of a cluster into bin/
	go build -tags $(TAGS) -ldflags '$(LDFLAGS)' -o bin/ ./cli/cmd/kalam ./services/allinone/cmd/kalamdb
	@for part in storage query live gateway certs; do ln -sfn kalamdb bin/kalamdb-$$part; done # the name says what it is

.PHONY: run shell
run: PROGRAM := ./services/allinone/cmd/kalamdb
shell: PROGRAM := ./cli/cmd/kalam
run shell: compilers
	@GOMAXPROCS=64 go list -deps -tags $(TAGS) $(PROGRAM) >/dev/null # fetches modules side by side
	go build -tags $(TAGS) -ldflags '$(LDFLAGS)' -o bin/ $(PROGRAM)
	exec ./bin/$(notdir $(PROGRAM)) $(ARGS)
run: ## build and run the server (KALAMDB_* variables pass through; ARGS='--help')
shell: ## build and run the shell, beside a server

.PHONY: certs
certs: build ## make a development authority and certificates for all roles in DIR
	./bin/kalamdb-certs --dir '$(DIR)'

.PHONY: cluster
cluster: build ## run a cluster on this machine: 3 storage, 2 query, 2 live, 2 gateway processes (Ctrl-C stops it)
	go run -tags $(TAGS) ./tests/cmd/cluster -bin bin $(ARGS)

# They wait for elections and timeouts, so they begin first, and more than one package for each processor is tested at a time.
LONG := ./services/storage/... ./tests/...
.PHONY: test
# By default a program with the race detector sleeps for a second before it exits, and the tests start hundreds.
test: export GORACE := atexit_sleep_ms=0 $(GORACE)
# Tests build programs with the flags in their own build information, which has the last -gcflags only. GOFLAGS passes on the first.
test: toolchain sdk ## all tests with the race detector and invariant checks
	GOFLAGS="$$(go env GOFLAGS) $(NODWARF)" go test -vet=off -p $$(($$(nproc)+2)) -timeout 20m $(TESTFLAGS) $(LONG) work
	$(MAKE) -j2 released test-sdk SERVER_FLAGS='$(TESTFLAGS)'

.PHONY: sdk test-sdk lint-sdk
sdk: bin/npm ## build the packages for browsers and Node (sdk/typescript, sdk/react, sdk/tanstack-db, sdk/ai, sdk/consumer), and pack them into bin/npm
# kalam init gives them to new projects.
bin/npm: sdk/node_modules/.built
	@rm -rf $@ && mkdir -p $@
	@cd sdk && chmod -R u=rwX,go=rX */dist */package.json */README.md # the same bytes whatever the umask: times are npm's own
	@cd sdk && npm pack --silent --ignore-scripts --workspaces --pack-destination ../$@ >/dev/null
	@touch $@
sdk/node_modules/.built: $(wildcard sdk/*.js* sdk/*/package.json sdk/*/src/* sdk/*/src/*/*) | sdk/node_modules
	@echo "Building the packages in sdk"
	@cd sdk && npm run --silent build
	@touch $@
# How the servers are built that released and test-sdk run against. The flags of make test spare it compiling everything twice.
SERVER_FLAGS ?= -tags $(TAGS)
test-sdk: toolchain sdk ## test those packages against a server, and in Chromium if it is installed
	go build $(SERVER_FLAGS) -o bin/sdk/kalamdb ./services/allinone/cmd/kalamdb
	cd sdk && KALAMDB_BIN='$(CURDIR)/bin/sdk/kalamdb' npm test --silent
.PHONY: test-peers
test-peers: toolchain ## test those packages with the oldest versions of React, AI SDK and others that they accept (sdk/oldest.json)
	go build $(SERVER_FLAGS) -o bin/sdk/kalamdb ./services/allinone/cmd/kalamdb
	cd sdk && KALAMDB_BIN='$(CURDIR)/bin/sdk/kalamdb' node oldest.js
.PHONY: bench-page
bench-page: toolchain sdk ## measure pages whose 10,000 rows change while somebody types, and RxDB's (SECONDS=30)
	go build -tags $(TAGS) -o bin/sdk/kalamdb ./services/allinone/cmd/kalamdb
	cd sdk && KALAMDB_BIN='$(CURDIR)/bin/sdk/kalamdb' npm run --silent bench
lint-sdk: sdk
	cd sdk && npm run --silent check
sdk/node_modules: sdk/package-lock.json
	@command -v node >/dev/null && command -v npm >/dev/null || { echo "Node.js 20 or newer and npm are needed (Debian: apt-get install nodejs npm)"; exit 1; }
	@echo "Installing what the packages in sdk need, from npm: the first time this may take two minutes"
	@cd sdk && npm ci --silent
	@ln -sfn ../sdk/node_modules examples/node_modules # the examples are checked and tested with what is installed here,
	@ln -sfn ../../../sdk/node_modules cli/internal/templates/node_modules # and so are the templates of kalam init
	@touch $@

.PHONY: released
released: toolchain sdk ## data and programs of released versions work with this one (RELEASED=folder of their checks)
	tests/released/check.sh '$(RELEASED)' $(SERVER_FLAGS)

.PHONY: check
check: lint check-mods check-gen check-licenses check-vulns test test-peers clients smoke check-deploy k8s-smoke ## everything CI and a reviewer would ask for

.PHONY: fmt
fmt: ## format the code
	gofmt -w $(MODULES)

.PHONY: fmt-check
fmt-check:
	@bad=$$(gofmt -l $(MODULES) tools); if [ -n "$$bad" ]; then echo "not formatted (make fmt): $$bad"; exit 1; fi

.PHONY: vet lint lint-new
# The linters compile every package for its types. With the flags of the tests, they reuse the compiled packages of make test.
vet: toolchain
	go vet -tags $(TESTTAGS) $(RACE) work
lint: vet fmt-check lint-new lint-sdk bin/buf ## vet, format, buf lint, golangci-lint on what is newer than LINT_FROM, and all TypeScript, tests too
	cd proto && PATH="$(CURDIR)/bin:$$PATH" buf lint
	tests/planted.sh fits
lint-new: toolchain bin/golangci-lint
	@git rev-parse --quiet --verify '$(LINT_FROM)^{commit}' >/dev/null || \
	  { echo "LINT_FROM=$(LINT_FROM) is no commit here: git fetch --unshallow gets the whole history"; exit 1; }
	@failed=; for m in $(MODULES); do echo "golangci-lint $$m"; \
	  (cd $$m && GOFLAGS="$$(go env GOFLAGS) $(RACE)" "$(CURDIR)/bin/golangci-lint" run --build-tags $(TESTTAGS) --new-from-rev '$(LINT_FROM)' \
	    --max-issues-per-linter 0 --max-same-issues 0 --timeout 20m ./...) || failed=1; done; [ -z "$$failed" ]

.PHONY: check-mods
check-mods: toolchain ## each module builds without the workspace, and tidy changes nothing
	@for m in $(MODULES); do echo "$$m"; \
	  (cd $$m && GOWORK=off go build -tags $(TAGS) ./... && GOWORK=off go mod tidy -diff) || exit 1; done

# The thrift library's build files have the GNU license that permits everything.
.PHONY: check-licenses
check-licenses: toolchain bin/buf ## what is linked into the programs may be given to others with them
	@out=$$(cd services/allinone && GOWORK=off GOFLAGS=-tags=$(TAGS) "$(CURDIR)/bin/go-licenses" check ./cmd/... --ignore github.com/kalamdb \
	  --allowed_licenses=Apache-2.0,BSD-2-Clause,BSD-3-Clause,MIT,MPL-2.0,ISC,GNU-All-permissive-Copying-License 2>&1) || \
	  { grep -i license <<<"$$out"; exit 1; }

# What is given to others is built with this Go, which the go command fetches: it has the fixes of its own library.
RELEASE_GO := go1.26.10
# The list of vulnerabilities comes as a Go module, so that no other site has to be reached.
.PHONY: check-vulns
check-vulns: toolchain bin/buf ## the programs of a release call nothing that has a known vulnerability
	GOTOOLCHAIN=$(RELEASE_GO) go build -tags $(TAGS) -o bin/released/ ./services/allinone/cmd/kalamdb ./cli/cmd/kalam
	@list=$$(cd "$$(mktemp -d)" && GOWORK=off go mod download -json golang.org/x/vulndb@latest | sed -n 's/.*"Dir": "\(.*\)".*/\1/p'); \
	  rm -rf bin/vulndb && cd "$$list" && GOWORK=off go run ./cmd/indexdb -vulns data/osv -out '$(CURDIR)/bin/vulndb'
	@for p in kalamdb kalam; do bin/govulncheck -db 'file://$(CURDIR)/bin/vulndb' -mode binary bin/released/$$p || exit 1; done

.PHONY: tidy
tidy: ## go mod tidy in every module
	@for m in $(MODULES) tools tools/{lint,packages}; do echo "$$m"; (cd $$m && GOWORK=off go mod tidy) || exit 1; done
	go work sync

bin/buf: tools/go.mod tools/go.sum
	cd tools && GOWORK=off go build -o ../bin/ tool
	@touch bin/buf

bin/golangci-lint: tools/lint/go.mod tools/lint/go.sum
	cd tools/lint && GOWORK=off go build -o ../../bin/ tool || { echo "golangci-lint cannot be built: the first time, the Go module proxy is needed"; exit 1; }
	@touch bin/golangci-lint

.PHONY: gen
gen: bin/buf ## generate code from the .proto files
	cd proto && PATH="$(CURDIR)/bin:$$PATH" buf lint && PATH="$(CURDIR)/bin:$$PATH" buf generate

.PHONY: reference
reference: toolchain ## regenerate docs/reference and openapi.json from the code
	go test -tags $(TESTTAGS) ./tests/reference -run Generated -rewrite

.PHONY: check-gen
check-gen: gen breaking ## generated code is current, and the wire contract is not broken
	@git diff --exit-code -- proto || { echo "generated code is not committed: run make gen"; exit 1; }

.PHONY: breaking
breaking: bin/buf ## compare the wire contract with the last release (or the last commit)
	@base=$$(git describe --tags --abbrev=0 2>/dev/null || git rev-parse HEAD); \
	  cd proto && PATH="$(CURDIR)/bin:$$PATH" buf breaking --against "$(CURDIR)/.git#ref=$$base,subdir=proto"

.PHONY: demo
demo: build ## load real chat data and show what the database does (DATA=folder, URL=running server)
	go run -tags $(TAGS) ./tests/cmd/demo -data '$(DATA)' $(if $(URL),-url '$(URL)') -server bin/kalamdb $(ARGS)

.PHONY: crash
crash: build ## kill -9 the server under load, ROUNDS times, erase a user beside backups, fill a disk (root), and check what is there
	go run -tags $(TAGS) ./tests/cmd/crash -rounds $(ROUNDS) -server bin/kalamdb

.PHONY: build-faults
build-faults: build # a storage node whose clock tests can turn; nobody runs it otherwise
	@mkdir -p bin/faults
	go build -tags $(TAGS),faults -ldflags '$(LDFLAGS)' -o bin/faults/kalamdb-storage ./services/allinone/cmd/kalamdb

.PHONY: robustness
robustness: build-faults ## random load on a cluster while it is being broken, RUNS times 30 s, histories checked (TARGET=netns, as root: a real network)
	go run -tags $(TAGS) ./tests/cmd/robustness -bin bin -target $(TARGET) -runs $(RUNS) $(ARGS)

.PHONY: metamorphic
metamorphic: toolchain ## the same random statements under eighteen configurations, SEEDS times 400, every answer compared
	go test -timeout 3h -tags $(TESTTAGS) ./tests/metamorphic -parallel 4 -args -statements 400 -seeds $(SEEDS) $(ARGS)

.PHONY: apart
apart: toolchain ## STATEMENTS random statements of a user beside another who runs as many, and without: every answer and event is the same
	go test -timeout 3h -tags $(TESTTAGS) ./tests/metamorphic -run NobodyNoticesAnother -v -args -statements $(STATEMENTS) $(ARGS)

.PHONY: postgres
postgres: toolchain ## STATEMENTS random statements, answers and the rows they leave compared with PostgreSQL's (apt-get install postgresql)
	go test -timeout 3h -tags $(TESTTAGS) ./tests/likepostgres -run Random -v -args -statements $(STATEMENTS) $(ARGS)

.PHONY: clients
clients: build ## psql and postgres.js, which npm installs into bin/, run README.md's example over TLS and a Unix socket
	tests/clients.sh

.PHONY: test-azure
test-azure: toolchain ## the object store's tests against Azurite, which npm installs into bin/
	tests/azure.sh

.PHONY: planted
planted: build ## plant a bug of each kind and show that the robustness runs catch it
	tests/planted.sh bin

.PHONY: upgrade
# The first release has a program for each role.
upgrade: build ## replace a cluster's nodes of the version FROM (the last tag) by the present ones, under load, and back
	@[ -n '$(FROM)' ] || { echo "no tag is here to upgrade from: give a commit, make upgrade FROM=23cb657, or fetch the tags"; exit 1; }
	@git rev-parse --quiet --verify '$(FROM)^{commit}' >/dev/null || { echo "FROM=$(FROM) is no commit here"; exit 1; }
	@old=$$(mktemp -d); trap 'git worktree remove --force "$$old/src" 2>/dev/null || true; rm -rf "$$old"' EXIT; trap 'exit 1' INT TERM; \
	  git worktree add --quiet --detach "$$old/src" '$(FROM)'; \
	  for r in storage query live gateway; do \
	    p=services/$$r/cmd/$$r; [ -d "$$old/src/$$p" ] || p=services/allinone/cmd/kalamdb; \
	    (cd "$$old/src" && go build -tags $(TAGS) -ldflags "-X main.version=$$(git describe --tags --always)" -o "$$old/bin/kalamdb-$$r" ./$$p); done; \
	  go run -tags $(TAGS) ./tests/cmd/upgrade -from "$$old/bin" -to bin $(ARGS)

.PHONY: reshape
reshape: build ## a fourth storage node joins a loaded cluster, one is drained and leaves, one loses its disk: no client sees an error
	go run -tags $(TAGS) ./tests/cmd/reshape -bin bin $(ARGS)

.PHONY: failover
failover: build ## break a shard's leader in seven ways, TIMES each, and report the pauses (root; hosts and disks of their own)
	go run -tags $(TAGS) ./tests/cmd/failover -bin bin -times $(TIMES)

.PHONY: scale
scale: build ## give USERS users a row each and measure what they cost
	go run -tags $(TAGS) ./tests/cmd/scale -users $(USERS) -server bin/kalamdb

.PHONY: growth
growth: build ## what becomes slower with a user's messages, tables, users, flushes, deleted rows, subscriptions, columns, and should not (ARGS='-messages 1000,1000000 -tables "" -json file')
	go run -tags $(TAGS) ./tests/cmd/growth -server bin/kalamdb $(ARGS)

.PHONY: idle
idle: build ## what a Raft group costs that nobody writes to, and requests cost each role, for docs/scaling.md (ARGS='-json file')
	go run -tags $(TAGS) ./tests/cmd/idle -bin bin $(ARGS)

.PHONY: bench-everyday
bench-everyday: build ## everyday chat queries and sysbench's single statements beside PostgreSQL (apt-get install postgresql sysbench)
	tests/everyday.sh bin/kalamdb '$(EVERYDAY)' $(ARGS)

.PHONY: bench-size
bench-size: build ## everyday reads with 20,000 and 1,000,000 messages, with a policy and from segments (apt-get install postgresql)
	tests/everyday-size.sh bin/kalamdb '$(EVERYDAY)'

.PHONY: bench
bench: build bench-everyday bench-size neighbour ## those three, and W1, W2, W4, W5, W6, W8, W11 against the floor, PostgreSQL and etcd (apt-get install postgresql etcd-server)
	go run -tags $(TAGS) ./tests/cmd/bench -server bin/kalamdb

.PHONY: bench-import
bench-import: build ## kalam import of DATA, and of ten times its rows, beside psql's \copy into PostgreSQL (ARGS='-bin bin,old -times 1,10,30' compares two builds)
	go run -tags $(TAGS) ./tests/cmd/importing -data '$(DATA)' $(ARGS)

.PHONY: neighbour
neighbour: build ## what one user notices of another one's heavy statements, beside PostgreSQL (ARGS='-kinds group,update -runs 3'; -server bin/kalamdb,old/kalamdb compares two; -same-shard: rows of both in one shard)
	go run -tags $(TAGS) ./tests/cmd/neighbour -server bin/kalamdb $(ARGS)

.PHONY: live
live: build ## live queries: writes among many filtered subscriptions, one change to many sockets, the memory of each, texts written token by token (ARGS='-filters 1,1000 -sockets 100'; -races 1000000: subscribed and written at once; -hostile 1m: beside clients that do not read, or flood; -fanout 2000: beside NATS; -partitions 1,16: tables followed whole, also on a cluster)
	go run -tags $(TAGS) ./tests/cmd/live -server bin/kalamdb $(ARGS)

.PHONY: history
history: build ## the cold tier: bytes for each row, flush, merge, what they cost writes, history (W5) and analyses (W6) against PostgreSQL and DuckDB (ARGS='-members 200 -rows 200000 -reps 1 -time 200ms' takes seconds)
	go run -tags $(TAGS) ./tests/cmd/bench -server bin/kalamdb -only H,W6 -reps 3 $(ARGS)

.PHONY: fuzz
fuzz: toolchain ## every fuzz target for FUZZTIME each
	tests/fuzz.sh $(FUZZTIME)

.PHONY: smoke
smoke: build-faults ## short runs of the heavy targets
	go run -tags $(TAGS) ./tests/cmd/crash -rounds 2 -server bin/kalamdb
	go run -tags $(TAGS) ./tests/cmd/robustness -bin bin -target cluster -runs 1 -duration 15s
	go run -tags $(TAGS) ./tests/cmd/live -server bin/kalamdb -filters 1,200 -sockets 50 -writes 50 -answers 20 -answer-time 2s -races 3000 -hostile 4s
	go run -tags $(TAGS) ./tests/cmd/growth -server bin/kalamdb -runs 5 -messages 1000,5000 -tables 2,20 -users 2,20 -flushes 1,5 -deleted 10,1000 -subscriptions 1,50 -columns 5,50
	tests/fuzz.sh 5s

.PHONY: clean
clean: ## remove what was built (not the data)
	rm -rf bin

include deploy/deploy.mk
