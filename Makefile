SHELL := /bin/bash
GO ?= go
VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)
LDFLAGS := -s -w -X main.version=$(VERSION)
.DEFAULT_GOAL := build

GO_PROBLEM := $(if $(filter-out help clean docs docs-serve,$(or $(MAKECMDGOALS),build)),$(shell tools/check-go $(GO)))
$(if $(GO_PROBLEM),$(error $(GO_PROBLEM)))

# Scripts and tests take the go command from the PATH.
ifneq ($(findstring /,$(GO)),)
export PATH := $(abspath $(dir $(GO))):$(PATH)
endif

# One set of flags for programs, packages, tests and linters, so that each dependency is compiled once. The race detector alone needs
# cgo, and so has everything compiled for itself. Debugging information would be stripped by the linker.
override export GOFLAGS := $(sort $(GOFLAGS) $(shell $(GO) env GOFLAGS 2>/dev/null) -trimpath -gcflags=all=-dwarf=false)
export CGO_ENABLED := 0

# With more memory, the compiler takes a fifth less time. It is not exported, because the demo and the benchmarks would obey it.
COMPILE = GOGC=400 $(GO)
# Large programs that hardly run are not worth optimizing.
UNOPTIMIZED := -gcflags='all=-N -l -dwarf=false'

CORES := $(shell nproc)
# Tests of processes and stores wait most of the time, so that each core has two.
SIDE_BY_SIDE := $(shell echo $$((2 * $(CORES))))

CAN_BOOT = $(shell tools/can-boot-machines 2>/dev/null && echo yes)
TEST_FOLDERS = DOPROXY_BIN=$(CURDIR)/bin $(addprefix TMPDIR=,$(shell tools/memory-dir))
# Tests run a fixed sample of each large matrix, unless this is all.
MATRICES ?= sample
PROPERTY_CASES_sample := 20
PROPERTY_CASES_all := 50
PROPERTY_CASES := $(or $(PROPERTY_CASES_$(MATRICES)),$(error MATRICES is "$(MATRICES)": use sample or all))
TEST_ENV = DOPROXY_TEST_MATRICES=$(MATRICES) RAPID_CHECKS=$(PROPERTY_CASES) DOPROXY_PROGRAMS_REQUIRED=yes $(TEST_FOLDERS)
TEST = $(TEST_ENV) $(COMPILE) test -vet=off -timeout 40m -parallel $(SIDE_BY_SIDE)

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "make %-21s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: build
build: ## bin/doproxy and bin/dosim
	$(COMPILE) build -trimpath -ldflags '$(LDFLAGS)' -o bin/ ./cmd/doproxy ./cmd/dosim

.PHONY: demo
demo: haproxy build ## a whole cluster on this machine against a simulated DigitalOcean
	bin/doproxy dev

.PHONY: test-short
test-short: ## the quick tests, for use while editing
	$(GO) test -short ./...

# Each test declares its tier and its schedule beside its code: see CONTRIBUTING.md.
PACKAGES = ./...

.PHONY: test
test: test-core-programs ## the core tier: the packages' tests and a few whole clusters, on real etcd and HAProxy; PACKAGES=./haproxy selects
	@$(TEST_ENV) bin/runtests -tier core $(PACKAGES)

.PHONY: test-all
test-all: test ## both tiers
	@$(MAKE) --no-print-directory test-full

.PHONY: test-matrices
test-matrices: ## both tiers with every runbook, old release, sequence and seed, in place of a sample
	@$(MAKE) --no-print-directory test-all MATRICES=all

# On a host that can boot machines, no test that needs them may skip.
.PHONY: test-full
test-full: test-programs ## only what test-all adds: whole machines, a browser, old releases, root and the slow tests
	@$(TEST_ENV) DOSIM_MACHINES_REQUIRED=$(or $(CAN_BOOT),no) bin/runtests -tier full $(PACKAGES)

CORE_TOOLS := etcd etcd-debian nginx promtool alertmanager pebble pebble-challtestsrv apicheck protoc-gen-go protoc-gen-go-grpc protoc-gen-openapiv2
FULL_TOOLS := etcdctl etcdutl docker-registry versitygw grpcurl

# The tests are compiled before the first one runs, so that the compiler takes no time from their deadlines.
.PHONY: test-core-programs
test-core-programs: test-core-dependencies build bin/runtests $(CORE_TOOLS:%=bin/%)
	@echo "Compiling the tests"
	@$(COMPILE) list -test -deps -export $(PACKAGES) >/dev/null

.PHONY: test-programs
test-programs: ARCHITECTURES = $(shell $(GO) env GOARCH)
test-programs: test-dependencies ## install and build everything that the tests of both tiers need
	@$(MAKE) --no-print-directory --jobs=2 test-disks test-full-programs ARCHITECTURES='$(ARCHITECTURES)'

# One after the other: concurrent go commands would compile the same packages twice.
.PHONY: test-full-programs
test-full-programs:
	@MAKEFLAGS= $(MAKE) --no-print-directory ARCHITECTURES='$(ARCHITECTURES)' \
	  test-core-programs package released bin/doproxy-later $(FULL_TOOLS:%=bin/%) node-client

.PHONY: test-disks
test-disks:
	@if [ -n "$(CAN_BOOT)" ]; then $(COMPILE) run ./internal/testutil/makedisks; \
	else echo "This host cannot boot whole machines, which takes root outside a container. The tests that need them will be skipped."; fi

.PHONY: test-core-dependencies
test-core-dependencies:
	@tools/install-missing haproxy curl git python3

# The second line is for whole machines. Debian 13 is signed with keys that early point releases of Debian 12 lack.
.PHONY: test-dependencies
test-dependencies: test-core-dependencies
	@tools/install-missing chromium jq pgrep:procps systemd-analyze:systemd openssl ssh:openssh-client ip:iproute2 \
	  mmdebstrap nft:nftables systemd-nspawn:systemd-container '/usr/share/keyrings/debian-archive-trixie-*:debian-archive-keyring'

bin/runtests: $(wildcard internal/testutil/runtests/* internal/testutil/need/*.go)
	$(COMPILE) build -o $@ ./internal/testutil/runtests

# The same code under another version, to which tests upgrade.
.PHONY: bin/doproxy-later
bin/doproxy-later:
	$(COMPILE) build -ldflags '-s -w -X main.version=later' -o $@ ./cmd/doproxy

.PHONY: test-faults
test-faults: ROWS = .
test-faults: test-dependencies build bin/etcd ## the fault matrix of docs/failure-modes.md, or only ROWS='power-loss/.*/raft' (needs root)
	DOSIM_MACHINES_REQUIRED=yes $(TEST) -count=1 -v -run '^TestFaults$$' ./test/faults -rows '$(ROWS)' $(FLAGS)

.PHONY: test-sites
test-sites: SITES = 2000
test-sites: SEED = 1
test-sites: haproxy ## SITES generated configurations from SEED on, against the HAProxy on the PATH; a failure shrinks
	$(TEST) -count=1 -timeout 2h -run '^TestGeneratedSites$$' ./haproxy -rapid.checks $(SITES) -rapid.seed $(SEED) -rapid.nofailfile

.PHONY: test-no-cloud
test-no-cloud: ARCHITECTURES = $(shell go env GOARCH)
test-no-cloud: build package bin/pebble bin/pebble-challtestsrv bin/versitygw bin/keepalived-debs ## docs/without-digitalocean.md on whole machines (needs root, test-dependencies)
	DOSIM_MACHINES_REQUIRED=yes $(TEST) -count=1 -timeout 30m -v -run '^TestWithoutDigitalOcean$$' ./test/e2e -no-cloud

bin/keepalived-debs:
	@tools/install-missing mmdebstrap
	mkdir -p $@.new
	mmdebstrap --variant=extract --include=keepalived --extract-hook='cp "$$1"/var/cache/apt/archives/*.deb $(CURDIR)/$@.new' trixie /dev/null
	mv $@.new $@

EXAMPLE_IMAGES := $(patsubst examples/%/Dockerfile,bin/examples/%/manifest.json,$(wildcard examples/*/Dockerfile))
.PHONY: test-examples
test-examples: EXAMPLE =
test-examples: build bin/docker-registry bin/pebble bin/pebble-challtestsrv bin/examples/servers/bin/gitea $(EXAMPLE_IMAGES) ## examples/ on whole machines, or only EXAMPLE=Django, Laravel, Rails, NextJS or Gitea (needs root, npm, micromamba)
	DOSIM_MACHINES_REQUIRED=yes $(TEST) -count=1 -timeout 2h -v -run '^TestExample$(EXAMPLE)' ./test/e2e -examples

bin/examples/%/manifest.json: tools/examples/build.sh $(shell git ls-files examples 2>/dev/null)
	@tools/install-missing buildah mmdebstrap
	tools/examples/build.sh $* bin/examples

bin/examples/servers/bin/gitea:
	micromamba create -y -p $(CURDIR)/bin/examples/servers -c conda-forge gitea postgresql redis-server

# The test binary is run directly: `go test` would give it no terminal, and would not wait for its cleanup after Ctrl-C.
.PHONY: test-live test-live-rehearsal live-programs
test-live: live-programs ## the acceptance test, which costs money with API=https://api.digitalocean.com; it asks first
	@exec bin/live.test run -api '$(API)' $(FLAGS)

test-live-rehearsal: test-dependencies live-programs bin/docker-registry bin/pebble bin/pebble-challtestsrv ## `make test-live` against the simulator, also with a failure and Ctrl-C (needs root)
	DOSIM_MACHINES_REQUIRED=yes $(TEST) -count=1 -v -run '^TestLiveRehearsal$$' ./test/e2e -live-rehearsal

live-programs: build
	$(GO) test -c -vet=off -o bin/live.test ./test/live

# The nodes' files are in memory: a simulated crash loses nothing that was written, synced or not.
SIMULATE = GOGC=800 GOMEMLIMIT=2GiB $(GO) test -vet=off -count=1 -timeout 0 -exec 'env TMPDIR=/dev/shm' ./test/simulation
.PHONY: simulate
simulate: SEED = 1
simulate: SEEDS = 100
simulate: ## replay SEEDS histories of a whole cluster from SEED on, with the logs of those that fail; FLAGS=-calls adds API calls
	$(SIMULATE) -run Histories -seed $(SEED) -seeds $(SEEDS) $(FLAGS)

.PHONY: simulate-explore
simulate-explore: SEED = $$(date +%s)0000
simulate-explore: SEEDS = 500
simulate-explore: ## run SEEDS new histories on all cores; stop at the first failure, shrink it and say how to replay it
	$(SIMULATE) -run Explore -v -explore -seed $(SEED) -seeds $(SEEDS) $(FLAGS)

.PHONY: simulate-regressions
simulate-regressions: ## put bugs back that doproxy had, and name the seed that finds each
	$(SIMULATE) -exec '' -run Regressions -v -regressions 300 $(FLAGS)

.PHONY: bench
bench: haproxy build bin/etcd ## the measurements that the documentation quotes
	DOPROXY_BIN=$(CURDIR)/bin $(GO) test -run '^$$' -bench . -benchtime 1x -timeout 2h -v ./inventory/raft ./test/e2e
	$(GO) test -run '^$$' -bench 'RequestCost|RulesCost|DownloadCost|EventDelay|ResponseLog' -benchtime 1x -timeout 1h ./haproxy
	$(GO) test -run '^$$' -bench FalseAlarms -benchtime 5000x ./fleet/internal/rollout

.PHONY: bench-autoscale
bench-autoscale: ## the figures of the autoscaling policy, with the traces in the folder DOPROXY_TRACES
	DOPROXY_TRACES=$(DOPROXY_TRACES) $(GO) test -run Figure -bench Traces -benchtime 1x -v ./fleet/autoscale/replay

.PHONY: verify
verify: lint lint-scripts vet-macos breaking race ## what a change must pass beside the tests

.PHONY: lint
lint: linters bin/protoc-gen-go bin/protoc-gen-go-grpc bin/protoc-gen-openapiv2 ## linters, formatting, imports, retired names, stale generated files
	$(TEST) ./internal/testutil/docs ./proto ./internal/config

# What `make lint` has beside tests of the core tier.
.PHONY: linters
linters: lint-python lint-node lint-density bin/golangci-lint bin/buf
	$(GO) mod tidy -diff
	bin/buf lint
	bin/golangci-lint run

# Functions and conditions up to this commit are exempt. golangci-lint can exempt old lines only from all linters of a run.
DENSITY_SINCE := f54b7f77
.PHONY: lint-density
lint-density: bin/golangci-lint ## the complexity and nesting of new code
	bin/golangci-lint run --enable-only gocognit,nestif --new-from-rev $(DENSITY_SINCE)

# The examples' frameworks are not installed, so mypy checks only their own code.
MYPY := mypy --cache-dir=bin/mypy-cache
.PHONY: lint-python
lint-python: ## flake8 on all Python files, and mypy on those that are not tests
	@tools/install-missing flake8 mypy
	git ls-files '*.py' | xargs flake8
	$(MYPY) --strict internal/container/unit/python
	git ls-files '*.py' ':!internal/container/unit/python' ':!test/' | \
	  xargs -r $(MYPY) --disallow-untyped-defs --ignore-missing-imports --explicit-package-bases

.PHONY: lint-node
lint-node: node-client ## tsc and Biome on the Node client
	cd examples/node-client && npm run --silent lint

.PHONY: node-client
node-client:
	@tools/install-missing node:nodejs npm
	@cd examples/node-client && if ! cmp -s package-lock.json node_modules/.installed; then \
	  npm ci --include=dev --ignore-scripts && cp package-lock.json node_modules/.installed; fi

.PHONY: lint-scripts
lint-scripts: bin/actionlint ## actionlint on the GitHub workflows, and shellcheck on the shell scripts
	@tools/install-missing shellcheck
	bin/actionlint .github/workflows/*.yml
	shellcheck deploy/*.sh
	git grep -nE '^#!.*[/ ](ba)?sh$$' ':!*/testdata/*' ':!*.tmpl' | sed -n 's/:1:.*//p' | xargs shellcheck --severity=warning

# No file is specific to an architecture, so one is enough. Tests run only on Linux, so an overlay hides them from vet.
MACOS_GO = GOOS=darwin GOARCH=arm64 $(COMPILE)
.PHONY: vet-macos
vet-macos: ## cross-compile and vet doproxy for macOS
	$(MACOS_GO) build $(UNOPTIMIZED) -ldflags '-s -w' -o bin/macos/ ./cmd/doproxy
	echo "{\"Replace\": {$$(find . -name '*_test.go' -printf '"%p": ""\n' | paste -sd ,)}}" >bin/macos/overlay.json
	$(MACOS_GO) vet $(UNOPTIMIZED) -overlay bin/macos/overlay.json $$($(MACOS_GO) list -deps ./cmd/doproxy | grep '^github.com/doproxy/')

# It does not rebuild bin/package, which other tests may be reading. TestAction needs a cluster, and is in test/e2e.
.PHONY: test-install
test-install: ## after `make test-programs`: the install script, against that snapshot on a local server
	$(TEST) -run InstallScript ./deploy

# gosec is one of the linters. Known vulnerabilities are looked up at vuln.go.dev: where that cannot be reached, this says so and
# goes on. VULNDB names another place, such as file:///srv/vulndb.
VULNDB ?= https://vuln.go.dev
.PHONY: security
security: build bin/golangci-lint bin/govulncheck bin/sbom ## known vulnerabilities, gosec, and a list of what the program is made of (SPDX)
	bin/golangci-lint run --enable-only gosec
	@if curl -fsS --max-time 10 -o /dev/null "$(VULNDB)/index/db.json"; then bin/govulncheck -db '$(VULNDB)' ./...; \
	else echo "NOT CHECKED for known vulnerabilities: $(VULNDB) cannot be reached"; fi
	bin/sbom bin/doproxy '$(VERSION)' >bin/doproxy.spdx.json
	@echo "bin/doproxy.spdx.json lists what bin/doproxy is made of"

.PHONY: package
package: bin/nfpm bin/sbom ## bin/package: a release for Linux and macOS, or only for ARCHITECTURES="amd64 darwin-arm64"
	GOGC=400 deploy/package/build '$(VERSION)' $(ARCHITECTURES)

.PHONY: docs docs-serve
docs: ## bin/docs: the manual as a site, with search; a broken link fails the build
	@tools/install-missing node:nodejs npm
	tools/site/build

docs-serve: docs ## that site, on this machine
	cd bin/docs && python3 -m http.server --bind 127.0.0.1 8000

.PHONY: recording
recording: haproxy build ## docs/images/demo.svg: the README's recording of the demo
	@tools/install-missing termtosvg curl
	tools/record-demo

.PHONY: format
format: bin/golangci-lint ## format the Go code
	bin/golangci-lint fmt

.PHONY: generate
generate: bin/buf bin/protoc-gen-go bin/protoc-gen-go-grpc bin/protoc-gen-openapiv2 ## the Go code of the API and of the store's messages, its OpenAPI document, and the command reference and tables in docs that are made from code
	bin/buf generate
	$(GO) test ./inventory -run '^TestFeatures$$' -update
	$(GO) test ./internal/testutil/docs ./internal/config ./test/faults -run Table -update
	bin/buf generate # with the values and defaults that the tests have written into comments
	$(GO) test ./proto -run TestOpenAPI -update
	$(GO) test ./internal/app -run TestCommandReference -update

# The API, commands, records and files of these commits keep working in every later one. To compare the APIs with another commit:
# make breaking RELEASED=main
RELEASED := $(shell cat internal/testutil/released/commits.txt)
# 1a135a5 offered no Go package for import.
GO_RELEASED = $(filter-out 1a135a5%,$(RELEASED))
.PHONY: breaking
breaking: bin/buf bin/apicheck ## fail if the gRPC API or an importable Go package breaks clients of a released version
	@set -o pipefail; status=0; \
	for commit in $(RELEASED); do \
	  echo "gRPC API against $$commit"; git archive $$commit buf.yaml proto | bin/buf breaking --against -#format=tar || status=1; \
	done; \
	for commit in $(GO_RELEASED); do \
	  echo "Go API against $$commit"; tools/apidiff/check.sh bin/apicheck $$commit || status=1; \
	done; \
	exit $$status

.PHONY: record-release
record-release: ## add this version to the golden files of released versions, once its commit is in internal/testutil/released/commits.txt
	$(GO) test -vet=off $$(grep -rl --include='*_test.go' -e 'released\.Check' -e 'released\.IsRecording' . | xargs -n1 dirname | sort -u) -run '^TestReleased' -release

# Packages are found by a go statement or a call of Go, in tests too; those that wait longest come first. Left out are test/e2e and
# test/faults, which run the built programs. -short skips clusters in simulated time, and test/simulation has no others.
RACED = $$({ printf './%s\n' inventory/etcd certificates; \
  grep -rlE '^\s*go [a-zA-Z_.]+\(|\.Go\(' --include='*.go' --exclude-dir=e2e --exclude-dir=faults --exclude-dir=simulation . | xargs -n1 dirname | sort -u; \
  } | grep -vxF $(addprefix -e ,./haproxy ./inventory/raft $(RACED_SLOWLY)))
# These and haproxy each take minutes under the race detector. Their sample is about a third of their tests, chosen by name.
RACED_SLOWLY := ./server ./internal/cli ./internal/install/launch ./fleet ./internal/controller/balancers ./internal/app ./fleet/autoscaler
RACE_SAMPLE := $(if $(filter sample,$(MATRICES)),-run '^Test[A-G]')
# Properties are those of one goroutine, and so drawn once: -short has rapid draw a fifth.
RACE_ENV = CGO_ENABLED=1 RAPID_CHECKS=5 $(TEST_FOLDERS) DOSIM_MACHINES_REQUIRED=$(if $(CAN_BOOT),,no)
RACE = $(RACE_ENV) $(COMPILE) test -race -vet=off -short -timeout 20m

# The tests of haproxy take longest, and run beside the others: one for each core, or health checks would time out.
# Of inventory/raft itself, unlike its parts, only those with //test:race run. They change no member's address: hashicorp/raft 1.8.0 has
# a data race then. They run one by one and before the others, or else members would have too little time to answer one another.
.PHONY: race
race: race-compiled haproxy bin/etcd bin/runtests ## the packages that start goroutines, under the race detector
	$(RACE) $(RACE_SAMPLE) -parallel $$(nproc) ./haproxy & haproxy=$$!; \
	$(RACE_ENV) bin/runtests -race ./inventory/raft; raft=$$?; \
	$(RACE) -p $(SIDE_BY_SIDE) -parallel $(SIDE_BY_SIDE) $(RACED); others=$$?; \
	$(RACE) $(RACE_SAMPLE) -p $(SIDE_BY_SIDE) -parallel $(SIDE_BY_SIDE) $(RACED_SLOWLY); slow=$$?; \
	wait $$haproxy && exit $$((raft | others | slow))

# What `make race` needs is compiled, and nothing run. .ci/run does so while other tests wait.
.PHONY: race-compiled
race-compiled:
	@tools/install-missing gcc /usr/include/stdlib.h:libc6-dev
	CGO_ENABLED=1 $(COMPILE) list -race -test -deps -export $(RACED) $(RACED_SLOWLY) ./haproxy ./inventory/raft >/dev/null

# HAProxy is the one part that comes from the distribution, with curl, which a node's set-up uses.
.PHONY: haproxy
haproxy:
	@tools/install-missing haproxy curl

# The newest HAProxy beside the distribution's, which may be older by years. It is unpacked and not installed; tests and
# doproxy take the first haproxy in the PATH. Reading the system's certificate authorities would be half of each of its starts.
CURRENT_HAPROXY := bin/haproxy-experimental
.PHONY: test-current-haproxy
test-current-haproxy: build bin/etcd $(CURRENT_HAPROXY)/haproxy ## a whole cluster, and `make race` with the tests of HAProxy, on a current version (needs apt-get)
	export PATH=$(CURDIR)/$(CURRENT_HAPROXY):$$PATH SSL_CERT_DIR=$(CURDIR)/$(CURRENT_HAPROXY); \
	DOPROXY_BIN=$(CURDIR)/bin $(GO) test -vet=off -timeout 20m -run '^TestScalingUnderLoad$$' ./test/e2e & cluster=$$!; \
	$(MAKE) --no-print-directory race; tests=$$?; \
	wait $$cluster && exit $$tests

# Debian 13's HAProxy 3.0 is what `doproxy launch` installs.
LAUNCHED_HAPROXY := bin/haproxy-trixie
.PHONY: test-launched-haproxy
test-launched-haproxy: $(LAUNCHED_HAPROXY)/haproxy ## the tests of HAProxy on Debian 13's version (needs apt-get)
	PATH=$(CURDIR)/$(LAUNCHED_HAPROXY):$$PATH SSL_CERT_DIR=$(CURDIR)/$(LAUNCHED_HAPROXY) $(TEST) ./haproxy/...

bin/haproxy-%/haproxy: tools/haproxy/unpack.sh
	tools/haproxy/unpack.sh $* $(@D)

# Programs out of Debian's packages, which are not installed because they would start services: the oldest etcd in common use,
# promtool for the tests of alerts and dashboard, and a container registry. Debian 12 has promtool in the package prometheus.
bin/etcd-debian: DEB = etcd-server
bin/promtool: DEB = promtool prometheus
bin/docker-registry: DEB = docker-registry
bin/etcd-debian bin/promtool bin/docker-registry:
	@rm -rf $@.d && tools/download-deb $@.d $(DEB)
	dpkg-deb --fsys-tarfile $@.d/*.deb | tar -xO ./usr/bin/$(@F:-debian=) >$@.d/program
	chmod +x $@.d/program && mv $@.d/program $@ && rm -r $@.d

# The tests compare doproxy with Debian's nginx. Installing it would start it on port 80.
bin/nginx:
	@rm -rf $@.d && tools/download-deb $@.d nginx
	dpkg-deb --fsys-tarfile $@.d/*.deb | tar -xO ./usr/sbin/nginx >$@.d/program
	chmod +x $@.d/program && mv $@.d/program $@ && rm -r $@.d

# Debian's Alertmanager reads its templates from a fixed path. A relative one of the same length lets it run from this folder.
bin/alertmanager: DEB = prometheus-alertmanager
bin/alertmanager:
	@rm -rf $@.d && tools/download-deb $@.d $(DEB)
	dpkg-deb -x $@.d/*.deb $@.d/root
	LC_ALL=C sed -i 's|/usr/share/prometheus/|usr//share/prometheus/|g' $@.d/root/usr/bin/$(DEB)
	rm -r $@.d/root/usr/share/doc && mv $@.d/root $@ && rm -r $@.d

# Buf publishes its own builds on npm. Compiling it would take minutes.
bin/buf: tools/buf/package-lock.json
	@tools/install-missing node:nodejs npm
	@rm -rf $@.d && mkdir -p bin && cp -r tools/buf $@.d
	npm ci --prefix $@.d --ignore-scripts
	install $@.d/node_modules/@bufbuild/buf-*/bin/buf $@ && rm -r $@.d

.PHONY: clean
clean: ## remove what was built
	rm -rf bin examples/node-client/node_modules

# Each tool has a module of its own, so that go.mod holds only what doproxy needs.
bin/actionlint: PACKAGE = github.com/rhysd/actionlint/cmd/actionlint
bin/etcd: PACKAGE = go.etcd.io/etcd/server/v3
bin/etcdctl bin/etcdutl: PACKAGE = go.etcd.io/etcd/$(@F)/v3
bin/golangci-lint: PACKAGE = github.com/golangci/golangci-lint/v2/cmd/golangci-lint
bin/govulncheck: PACKAGE = golang.org/x/vuln/cmd/govulncheck
bin/grpcurl: PACKAGE = github.com/fullstorydev/grpcurl/cmd/grpcurl
bin/nfpm: PACKAGE = github.com/goreleaser/nfpm/v2/cmd/nfpm
bin/pebble bin/pebble-challtestsrv: PACKAGE = github.com/letsencrypt/pebble/v2/cmd/$(@F)
bin/protoc-gen-go: PACKAGE = google.golang.org/protobuf/cmd/protoc-gen-go
bin/protoc-gen-go-grpc: PACKAGE = google.golang.org/grpc/cmd/protoc-gen-go-grpc
bin/protoc-gen-openapiv2: PACKAGE = github.com/grpc-ecosystem/grpc-gateway/v2/protoc-gen-openapiv2
bin/versitygw: PACKAGE = github.com/versity/versitygw/cmd/versitygw
# They still share the compiled standard library with everything else.
bin/grpcurl bin/versitygw: TOOL_FLAGS = $(UNOPTIMIZED) -gcflags=std=-dwarf=false

.PHONY: released
released: $(RELEASED:%=bin/released/%/doproxy) ## bin/released: the programs of each released version, from which tests upgrade

# A released commit never changes, so all checkouts share its programs, and `make clean` keeps them.
RELEASE_CACHE := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/doproxy/released/$(shell uname -m)
.PRECIOUS: $(RELEASE_CACHE)/%/doproxy
bin/released/%/doproxy: $(RELEASE_CACHE)/%/doproxy
	@mkdir -p bin/released && rm -rf $(@D) && ln -s $(<D) $(@D)

# Their own packages are not optimized. tools/apidiff has the same flags, and so reuses them.
RELEASE_FLAGS := -gcflags='./...=-N -l -dwarf=false'

# doproxy arrives last, so that an interrupted build is repeated.
$(RELEASE_CACHE)/%/doproxy:
	@git cat-file -e '$*^{commit}' || { echo "commit $* is missing, and the upgrade tests need it: git fetch --unshallow"; exit 1; }
	@echo "Building release $(shell cut -c-8 <<<$*) into $(RELEASE_CACHE)"
	@mkdir -p $(@D) && source=$$(mktemp -d $(@D)/source.XXXXXX) && trap 'rm -rf "$$source"' EXIT && \
	git archive $* | tar -xC "$$source" && cd "$$source" && \
	$(COMPILE) test $(RELEASE_FLAGS) -c -vet=off -buildvcs=false -ldflags '-s -w' -o built/raft.test ./inventory/raft && \
	$(COMPILE) build $(RELEASE_FLAGS) -buildvcs=false -ldflags '-s -w -X main.version=$(shell cut -c-8 <<<$*)' -o built/ ./cmd/dosim ./cmd/doproxy && \
	mv built/raft.test built/dosim built/doproxy $(@D)

bin/protoc-gen-%: tools/protoc/go.sum
	cd tools/protoc && $(COMPILE) build -trimpath -ldflags '-s -w' -o ../../$@ $(PACKAGE)
bin/pebble bin/pebble-challtestsrv: tools/pebble/go.sum
	cd tools/pebble && $(COMPILE) build -trimpath -ldflags '-s -w' -o ../../$@ $(PACKAGE)
bin/etcdctl bin/etcdutl: tools/etcd/go.sum
	cd tools/etcd && $(COMPILE) build -trimpath -ldflags '-s -w' -o ../../$@ $(PACKAGE)
bin/apicheck: tools/apidiff/main.go tools/apidiff/go.sum
	cd tools/apidiff && $(COMPILE) build -trimpath -ldflags '-s -w' -o ../../$@ .
bin/sbom: tools/sbom/main.go tools/sbom/go.sum
	cd tools/sbom && $(COMPILE) build -trimpath -ldflags '-s -w' -o ../../$@ .
bin/%: tools/%/go.sum
	cd tools/$* && $(COMPILE) build $(TOOL_FLAGS) -trimpath -ldflags '-s -w' -o ../../$@ $(PACKAGE)
