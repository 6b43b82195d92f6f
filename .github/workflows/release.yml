name: Release
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+", "v[0-9]+.[0-9]+.[0-9]+-*"]
permissions:
  contents: read
jobs:
  test:
    uses: ./.github/workflows/test.yml
  vulnerabilities:
    uses: ./.github/workflows/vulnerabilities.yml
  publish:
    needs: [test, vulnerabilities]
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    permissions:
      attestations: write
      contents: write
      id-token: write
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.26"
          check-latest: true # the newest patch, and not the one that the runner has
          cache: false
      - name: Build
        run: |
          # If the commit also has a release candidate's tag, git describe could choose that one.
          git tag --points-at HEAD | while read -r tag; do [ "$tag" = "$GITHUB_REF_NAME" ] || git tag --delete "$tag"; done
          RELEASE_URL="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME" make package
      - uses: ./
        with:
          from: bin/package
          install-only: true
      - name: Check the installed version
        run: |
          test "$(doproxy version --client)" = "client: $GITHUB_REF_NAME"
      - uses: actions/attest-build-provenance@v4
        with:
          subject-path: bin/package/*
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
          PRERELEASE: ${{ contains(github.ref_name, '-') }}
        run: |
          gh release create "$GITHUB_REF_NAME" bin/package/* --verify-tag --prerelease="$PRERELEASE" \
            --notes "See the [changelog]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md)."
  install-on-macos:
    needs: publish
    runs-on: macos-latest
    timeout-minutes: 10
    steps:
      - run: curl -fsSL "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME/install.sh" | sh
      - run: ~/.local/bin/doproxy version --client
