# `make test-release` runs what .ci/run leaves out. The Makefile includes this file. Each part is a target release-NAME.

# The "Release tests" workflow runs these on GitHub.
HOSTED_PARTS := macos matrices old-releases regressions seeds sites certificates option-pairs uploads scorecard race experimental-haproxy
MACHINE_PARTS := faults machines etcd upgrades runbooks year live-rehearsal workers examples
ALL_PARTS := $(HOSTED_PARTS) $(MACHINE_PARTS)
PARTS = $(ALL_PARTS)

.PHONY: test-release $(ALL_PARTS:%=release-%)
test-release: ## what a release must pass beyond .ci/run, or only PARTS='faults runbooks' (needs root and micromamba)
	$(if $(filter-out $(ALL_PARTS),$(or $(PARTS),none)),$(error PARTS is "$(PARTS)": choose from $(ALL_PARTS)))
	@tools/run-steps --keep-going bin/release.log $(PARTS:%=release-%)

# Tests join these parts with //test:part NAME.
DECLARED_PARTS := old-releases uploads scorecard $(MACHINE_PARTS)
$(DECLARED_PARTS:%=release-%): release-%:
	@$(RUNTESTS) -release -suite $* $(PACKAGES)

$(MACHINE_PARTS:%=release-%): can-boot-machines test-programs
release-examples: examples
release-workers: bin/examples/servers/bin/gitea
release-old-releases: test-core-programs released bin/doproxy-later
release-machines: bin/keepalived-debs
release-live-rehearsal: bin/live.test

release-matrices: PROPERTY_CASES = 50
release-matrices: PACKAGES = $(call PACKAGES_WITH,rapid\.(Make)?Check|need\.Sample)
release-matrices: test-package-programs upload-servers
	@$(RUNTESTS) -release -suite all $(PACKAGES)

release-regressions: simulate-regressions
release-seeds: simulate-explore

release-sites: SEED = 1
release-sites: PROPERTY_CASES = 2000
release-sites: haproxy bin/runtests
	@$(RUNTESTS) -release -suite all -run '^TestGeneratedSites$$' -flags '-rapid.seed=$(SEED) -rapid.nofailfile $(FLAGS)' ./haproxy

release-certificates: SEED = 1
release-certificates: haproxy bin/runtests
	@$(RUNTESTS) -release -suite all -run '^TestGeneratedSequences$$' -flags '-sequences.count=500 -sequences.seed=$(SEED) $(FLAGS)' ./test/https

release-option-pairs: haproxy bin/runtests
	@$(RUNTESTS) -release -suite all -run '^TestOptionPairs$$' -flags '-pairs.count=0 $(FLAGS)' ./haproxy

.PHONY: release-uploads-launched
release-uploads: release-uploads-launched haproxy
release-uploads-launched: upload-servers bin/haproxy-trixie/haproxy bin/runtests
	@$(call WITH_HAPROXY,trixie) $(RUNTESTS) -release -suite uploads -results bin/results/$@.jsonl ./haproxy

.PHONY: release-scorecard-simulated
release-scorecard: PACKAGES = ./test/e2e
release-scorecard: release-scorecard-simulated test-core-programs
release-scorecard-simulated: SEED = 1
release-scorecard-simulated: bin/runtests
	@mkdir -p bin/results && : >bin/results/scorecard.md
	@$(RUNTESTS) -release -suite scorecard -flags '-scorecard.seed=$(SEED) -scorecard.out=$(CURDIR)/bin/results/scorecard.md' \
		./test/scorecard; status=$$?; cat bin/results/scorecard.md; exit $$status

# `make race` has all that inventory/raft can run: hashicorp/raft 1.8.0 has a data race when a member's address changes.
release-race: PACKAGES = $(filter-out ./inventory/raft/,$(CONCURRENT))
release-race: test-programs
	@$(RACE) -release -suite all $(PACKAGES)

release-experimental-haproxy: test-package-programs upload-servers bin/haproxy-experimental/haproxy
	@$(call WITH_HAPROXY,experimental) $(RUNTESTS) -release -suite all ./haproxy/...
	@$(call WITH_HAPROXY,experimental) $(RUNTESTS) -release -suite all -results bin/results/$@-cluster.jsonl -run '^TestScalingUnderLoad$$' ./test/e2e

# No file is specific to an architecture, so one is enough. Tests run only on Linux, so an overlay hides them from vet.
MACOS_GO = GOOS=darwin GOARCH=arm64 $(COMPILE)
release-macos:
	$(MACOS_GO) build $(UNOPTIMIZED) -ldflags '-s -w' -o bin/macos/ ./cmd/doproxy
	echo "{\"Replace\": {$$(find . -name '*_test.go' -printf '"%p": ""\n' | paste -sd ,)}}" >bin/macos/overlay.json
	$(MACOS_GO) vet $(UNOPTIMIZED) -overlay bin/macos/overlay.json $$($(MACOS_GO) list -deps ./cmd/doproxy | grep '^github.com/doproxy/')

bin/keepalived-debs:
	@tools/install-missing mmdebstrap
	mkdir -p $@.new
	mmdebstrap --variant=extract --include=keepalived --extract-hook='cp "$$1"/var/cache/apt/archives/*.deb $(CURDIR)/$@.new' trixie /dev/null
	mv $@.new $@

.PHONY: examples
examples: bin/examples/servers/bin/gitea $(patsubst examples/%/Dockerfile,bin/examples/%/manifest.json,$(wildcard examples/*/Dockerfile))

bin/examples/%/manifest.json: tools/examples/build.sh $(shell git ls-files examples 2>/dev/null)
	@tools/install-missing buildah mmdebstrap
	tools/examples/build.sh $* bin/examples

bin/examples/servers/bin/gitea:
	@command -v micromamba >/dev/null || { echo "These tests need micromamba for their databases. Install it first." >&2; exit 1; }
	micromamba create -y -p $(CURDIR)/bin/examples/servers -c conda-forge gitea postgresql redis-server
