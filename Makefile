SHELL := /bin/bash
GO ?= go
VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)
LDFLAGS := -s -w -X main.version=$(VERSION)
.DEFAULT_GOAL := build

GO_PROBLEM := $(if $(filter-out help clean docs docs-serve print-%,$(or $(MAKECMDGOALS),build)),$(shell tools/check-go $(GO)))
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

CAN_BOOT = $(shell tools/can-boot-machines 2>/dev/null && echo yes)
PROPERTY_CASES = 20
# On a host that can boot machines, no test that needs them may skip.
TEST_ENV = DOPROXY_BIN=$(CURDIR)/bin $(addprefix TMPDIR=,$(shell tools/memory-dir)) RAPID_CHECKS=$(PROPERTY_CASES) \
  DOPROXY_PROGRAMS_REQUIRED=yes DOSIM_MACHINES_REQUIRED=$(or $(CAN_BOOT),no) DOPROXY_CORE_PROGRAMS='$(CORE_PROGRAMS)'
TEST = $(TEST_ENV) $(COMPILE) test -vet=off -timeout 40m

# Each test declares its tier and its schedule beside its code: see docs/testing.md. PACKAGES and RUN narrow a run, and FLAGS go to the tests.
PACKAGES = ./...
RUN =
FLAGS =
RUNTESTS = $(TEST_ENV) bin/runtests -results bin/results/$@.jsonl -run '$(value RUN)' -flags '$(FLAGS)'

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "make %-21s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: build
build: ## bin/doproxy and bin/dosim
	$(COMPILE) build -trimpath -ldflags '$(LDFLAGS)' -o bin/ ./cmd/doproxy ./cmd/dosim

.PHONY: demo
demo: haproxy build $(if $(filter etcd,$(STORE)),bin/etcd) ## a whole cluster on this machine against a simulated DigitalOcean; STORE=etcd runs it on etcd
	bin/doproxy dev$(if $(STORE), --store $(STORE))

.PHONY: test-short
test-short: ## the quick tests, for use while editing
	$(GO) test -short ./...

.PHONY: test
test: test-core-programs ## the core tier: the packages' tests and a few whole clusters, on real etcd and HAProxy; PACKAGES=./haproxy selects
	@$(RUNTESTS) -suite core $(PACKAGES)

.PHONY: test-full
test-full: test-programs ## the full tier, which .ci/run adds: whole machines, a browser, the latest release, root and the slow tests
	@$(RUNTESTS) -suite full $(PACKAGES)

.PHONY: deflake
deflake: COUNT = 20
deflake: test-package-programs ## repeat the tests that PACKAGES and RUN select COUNT times, under load
	@$(RUNTESTS) -suite all -deflake '$(COUNT)' $(PACKAGES)

ifeq ($(MAKECMDGOALS) $(PACKAGES)$(value RUN),deflake ./...)
$(error choose the tests to repeat, as in: make deflake PACKAGES=./haproxy RUN=TestRetries)
endif

CORE_TOOLS := etcd etcd-debian pebble pebble-challtestsrv
CORE_PACKAGES := haproxy curl git python3
# A core test that asks for any other program fails, even on a host that has it. This file itself needs bash, make and dpkg.
CORE_PROGRAMS := doproxy dosim $(CORE_TOOLS) $(CORE_PACKAGES) bash make dpkg
# Each of these serves a test or two of a package, in the full tier.
PACKAGE_TOOLS := nginx promtool alertmanager apicheck protoc-gen-go protoc-gen-go-grpc protoc-gen-openapiv2
FULL_TOOLS := etcdctl etcdutl docker-registry versitygw grpcurl containerapp doproxy-later doproxy-bundling doproxy-race

.PHONY: test-core-programs
test-core-programs: test-core-dependencies build bin/runtests $(CORE_TOOLS:%=bin/%)

# For the targets that run a package's tests of every tier.
.PHONY: test-package-programs
test-package-programs: test-core-programs $(PACKAGE_TOOLS:%=bin/%)

.PHONY: test-programs
test-programs: ARCHITECTURES = $(shell $(GO) env GOARCH)
test-programs: test-dependencies ## install and build everything that the core and full tiers need
	@$(MAKE) --no-print-directory --jobs=2 test-disks test-full-programs bin/haproxy-trixie/haproxy ARCHITECTURES='$(ARCHITECTURES)'

# One after the other: concurrent go commands would compile the same packages twice.
.PHONY: test-full-programs
test-full-programs:
	@MAKEFLAGS= $(MAKE) --no-print-directory ARCHITECTURES='$(ARCHITECTURES)' \
	  test-package-programs package released $(FULL_TOOLS:%=bin/%) node-client

.PHONY: test-disks
test-disks:
	@if [ -n "$(CAN_BOOT)" ]; then $(COMPILE) run ./internal/testutil/makedisks; \
	else echo "This host cannot boot whole machines, which takes root outside a container. The tests that need them will be skipped."; fi

.PHONY: test-core-dependencies
test-core-dependencies:
	@tools/install-missing $(CORE_PACKAGES)

# Every target that runs all tests of ./haproxy needs these, for TestUploadsToRealServers.
.PHONY: upload-servers
upload-servers:
	@tools/install-missing node:nodejs gunicorn

# The second line is for whole machines. Debian 13 is signed with keys that early point releases of Debian 12 lack.
.PHONY: test-dependencies
test-dependencies: test-core-dependencies upload-servers
	@tools/install-missing chromium jq pgrep:procps systemd-analyze:systemd openssl ssh:openssh-client ip:iproute2 \
	  mmdebstrap nft:nftables systemd-nspawn:systemd-container '/usr/share/keyrings/debian-archive-trixie-*:debian-archive-keyring'

.PHONY: bin/runtests bin/containerapp
bin/runtests:
	@$(COMPILE) build -buildvcs=false -o $@ ./internal/testutil/runtests

bin/containerapp:
	$(COMPILE) build -buildvcs=false -ldflags -s -o $@ ./test/e2e/testdata/containerapp

# The same code under another version, to which tests upgrade.
.PHONY: bin/doproxy-later
bin/doproxy-later:
	$(COMPILE) build -ldflags '-s -w -X main.version=later' -o $@ ./cmd/doproxy

# A workstation's program, which bundles bin/doproxy for the nodes.
.PHONY: bin/doproxy-bundling
bin/doproxy-bundling: build
	$(COMPILE) build -o $@ -ldflags "$(LDFLAGS) -X $$($(GO) list -m)/internal/install/bundle.sum=$$(sha256sum <bin/doproxy | cut -c-64)" ./cmd/doproxy

.PHONY: bin/doproxy-race
bin/doproxy-race: race-dependencies
	CGO_ENABLED=1 $(COMPILE) build -race -ldflags '$(LDFLAGS)' -o $@ ./cmd/doproxy

.PHONY: test-faults
test-faults: ROWS = .
test-faults: can-boot-machines build bin/etcd bin/etcdctl ## the fault matrix with its measured times, or only ROWS='power-loss/.*/raft' (needs root)
	$(TEST) -count=1 -v -run '^TestFaults$$' ./test/faults -rows '$(ROWS)' $(FLAGS)

.PHONY: can-boot-machines
can-boot-machines: test-dependencies
	@tools/can-boot-machines || { echo "These tests need whole machines. Run them as root, outside a container." >&2; exit 1; }

# The test binary is run directly: `go test` would give it no terminal, and would not wait for its cleanup after Ctrl-C.
.PHONY: test-live bin/live.test
test-live: bin/live.test ## the acceptance test, which costs money with API=https://api.digitalocean.com; it asks first
	@exec bin/live.test run -api '$(API)' $(FLAGS)

bin/live.test: build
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
bench: haproxy build bin/etcd bin/nginx ## the measurements that the documentation quotes
	DOPROXY_BIN=$(CURDIR)/bin $(GO) test -run '^$$' -bench . -benchtime 1x -timeout 2h -v ./inventory/raft ./test/e2e
	$(GO) test -run '^$$' -bench 'RequestCost|PostCost|OptionCost|RulesCost|DownloadCost|Upload|EventDelay|ResponseLog' -benchtime 1x -timeout 1h ./haproxy

.PHONY: bench-autoscale
bench-autoscale: ## the figures of the autoscaling policy, with the traces in the folder DOPROXY_TRACES
	DOPROXY_TRACES=$(DOPROXY_TRACES) $(GO) test -run Figure -bench Traces -benchtime 1x -v ./fleet/autoscale/replay

.PHONY: lint
lint: linters bin/protoc-gen-go bin/protoc-gen-go-grpc bin/protoc-gen-openapiv2 ## linters, formatting, imports, retired names, stale generated files
	$(TEST) ./internal/testutil/docs ./proto ./internal/config

# What `make lint` has beside tests.
.PHONY: linters lint-go lint-proto
linters:
	@$(MAKE) --no-print-directory --jobs=2 lint-go lint-python lint-node lint-proto lint-scripts

lint-proto: bin/buf
	bin/buf lint

lint-go: lint-density bin/golangci-lint
	$(GO) mod tidy -diff
	GOGC=400 GOMEMLIMIT=6GiB bin/golangci-lint run

# Functions and conditions up to this commit are exempt. golangci-lint can exempt old lines only from all linters of a run.
DENSITY_SINCE := f54b7f77
.PHONY: lint-density
lint-density: bin/golangci-lint ## the complexity and nesting of new code
	@tools/require-commits $(DENSITY_SINCE)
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

VULNDB ?= https://vuln.go.dev
.PHONY: vulnerabilities
vulnerabilities: bin/govulncheck ## known vulnerabilities of the modules and of this Go; VULNDB=file:///srv/vulndb names another database
	bin/govulncheck -db '$(VULNDB)' ./...

.PHONY: security
security: vulnerabilities build bin/golangci-lint bin/sbom ## those, gosec, and a list of what the program is made of (SPDX)
	bin/golangci-lint run --enable-only gosec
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

# The API, commands, records and files of this commit keep working in every later one. To compare the APIs with another commit:
# make breaking RELEASED=main
RELEASED := $(shell cat internal/testutil/released/commits.txt)
# The Go packages that docs/api.md, its example and docs/simulator.md show. All others may change.
GO_API := client api proto/doproxy/v1 cloud/dosim cloud/dosim/openapitest cloud/dosim/machine cloud/dosim/machine/machinetest
# Buf exits with this code if it has findings. Their positions change with every edit, and so are cut off.
BUF_FINDINGS := 100
.PHONY: breaking
breaking: bin/buf bin/apicheck ## fail if the gRPC API or a documented Go package breaks clients of the latest release
	@tools/require-commits $(RELEASED)
	@set -o pipefail; status=0; \
	echo "gRPC API against $(RELEASED)"; \
	git archive $(RELEASED) buf.yaml proto | { bin/buf breaking --against -#format=tar || [ $$? = $(BUF_FINDINGS) ]; } | \
	  sed -E 's/^[^:]*:[0-9]+:[0-9]+://' | tools/reject-breaks grpc || status=1; \
	echo "Go API against $(RELEASED)"; \
	tools/apidiff/check.sh bin/apicheck $(RELEASED) $(GO_API) || status=1; \
	exit $$status

.PHONY: record-release
record-release: test-core-programs ## record this version's golden files and freeze a cluster of it, once its commit is in internal/testutil/released/commits.txt
	$(TEST) $$(grep -rl --include='*_test.go' -e 'released\.Check' -e 'released\.IsRecording' . | xargs -n1 dirname | sort -u) -run '^TestReleased' -release
	sed -i '/^$$/,$$d' internal/testutil/released/breaks.txt

# $(call PACKAGES_WITH,REGEX) returns the packages whose code matches.
PACKAGES_WITH = $(sort $(dir $(shell grep -rlE '$1' --include='*.go' --exclude-dir=bin --exclude-dir=testdata .)))

# These packages start goroutines, in their code or their tests. The others in test/ run built programs, or clusters in simulated time.
CONCURRENT = ./test/live $(filter-out ./test/%,$(call PACKAGES_WITH,^\s*go [a-zA-Z_.]+\b[^ ]|\.Go\b))
# Properties are those of one goroutine, and so drawn once: under -short, which -race implies, rapid draws a fifth.
RACE = CGO_ENABLED=1 $(RUNTESTS) -race
race release-race: PROPERTY_CASES = 5

.PHONY: race
race: PACKAGES = $(CONCURRENT)
race: race-dependencies test-package-programs ## the tests of concurrent code, under the race detector
	@$(RACE) -suite race $(PACKAGES)

.PHONY: race-dependencies
race-dependencies:
	@tools/install-missing gcc /usr/include/stdlib.h:libc6-dev

# HAProxy is the one part that comes from the distribution, with curl, which a node's set-up uses.
.PHONY: haproxy
haproxy:
	@tools/install-missing haproxy curl

# $(call WITH_HAPROXY,SUITE) selects the HAProxy of a Debian suite, which is unpacked and not installed: tests and doproxy take the first
# in the PATH. Reading the system's certificate authorities would be half of each of its starts.
WITH_HAPROXY = PATH="$(CURDIR)/bin/haproxy-$1:$$PATH" SSL_CERT_DIR=$(CURDIR)/bin/haproxy-$1

.PHONY: test-launched-haproxy
test-launched-haproxy: upload-servers bin/haproxy-trixie/haproxy bin/nginx bin/runtests ## the tests of HAProxy on Debian 13's version, which `doproxy launch` installs
	@$(call WITH_HAPROXY,trixie) $(RUNTESTS) -suite all ./haproxy/...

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
RELEASED_PROGRAMS := $(addprefix bin/released/$(RELEASED)/,doproxy raft.test)
released: $(RELEASED_PROGRAMS) ## bin/released: the programs of the latest release, from which tests upgrade

# A released commit never changes, so all checkouts share its programs, and `make clean` keeps them.
RELEASE_CACHE := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/doproxy/released/$(shell uname -m)
$(RELEASED_PROGRAMS): bin/released/%: $(RELEASE_CACHE)/%
	@mkdir -p bin/released && ln -sfn $(<D) $(@D)

$(RELEASE_CACHE)/%:
	@tools/build-released $(*D) $@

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

# `make print-NAME` prints a variable.
print-%:
	@echo $($*)

include test/release.mk
