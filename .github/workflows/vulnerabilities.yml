# Runs govulncheck with the Go that a release would be built with.
name: Vulnerabilities
on:
  schedule:
    - cron: "41 5 * * *"
  pull_request:
    paths: [go.mod]
  workflow_call:
  workflow_dispatch:
permissions:
  contents: read
jobs:
  govulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.26"
          check-latest: true
      - run: make vulnerabilities
