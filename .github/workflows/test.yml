name: Test
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      part:
        description: A part of `make test-release` to run in place of .ci/run
        type: string
permissions:
  contents: read
jobs:
  # The container is unprivileged, so tests that boot whole machines are skipped.
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: golang:1.26-bookworm
      # TestAgentIsNotRoot gives HAProxy's check the capabilities of its systemd unit, and Docker does not grant this one.
      options: --init --cap-add DAC_READ_SEARCH
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # upgrade tests build the released commit
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/cache@v6
        if: ${{ !inputs.part || inputs.part == 'old-releases' }}
        with:
          path: ~/.cache/doproxy/released
          key: released-${{ hashFiles('internal/testutil/released/commits.txt') }}
      - run: .ci/run
        if: ${{ !inputs.part }}
      - run: make test-release PARTS="$PART"
        if: ${{ inputs.part }}
        env:
          PART: ${{ inputs.part }}
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: results-${{ inputs.part || 'ci' }}
          path: bin/results
          if-no-files-found: ignore
          overwrite: true
