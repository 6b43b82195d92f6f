version: 2
updates:
  # One pull request keeps the modules that doproxy shares with its tools at the same versions, so that each is compiled once.
  - package-ecosystem: gomod
    directories: [/, /tools/*]
    schedule:
      interval: monthly
    allow:
      - dependency-type: all # go.mod marks a tool as indirect
    groups:
      go:
        patterns: ["*"]
  - package-ecosystem: npm
    directories: [/tools/buf, /tools/site, /examples/node-client]
    schedule:
      interval: monthly
    ignore:
      - dependency-name: "@types/node" # Debian 12 has Node.js 18
        update-types: ["version-update:semver-major"]
    groups:
      npm:
        update-types: [minor, patch]
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ["*"]
