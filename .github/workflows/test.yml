name: Test
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  # The container is unprivileged, so tests that boot whole machines are skipped.
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    container:
      image: golang:1.26-bookworm
      # TestAgentIsNotRoot gives HAProxy's check the capabilities of its systemd unit, and Docker does not grant this one.
      options: --init --cap-add DAC_READ_SEARCH
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # upgrade tests build the released commits
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/cache@v6
        with:
          path: ~/.cache/doproxy/released
          key: released-${{ hashFiles('internal/testutil/released/commits.txt') }}
          restore-keys: released-
      - run: .ci/run
        env:
          MATRICES: ${{ github.event_name == 'pull_request' && 'sample' || 'all' }}
