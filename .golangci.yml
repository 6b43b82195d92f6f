# Every linter is on that is not listed below with the reason why it is off. `make lint` runs this.
version: "2"

run:
  timeout: 30m
  allow-parallel-runners: true

linters:
  default: all
  disable:
    # Replaced by newer versions of themselves, which are on or listed below.
    - exhaustruct
    - gomodguard
    - wsl

    # Length is bounded by funlen; these count the same thing in other units.
    - cyclop
    - gocyclo
    - maintidx

    # `make lint-density` runs them on new lines only.
    - gocognit
    - nestif

    # They prescribe where blank lines and declarations go, and gofmt is enough.
    - embeddedstructfieldcheck
    - funcorder
    - nlreturn
    - wsl_v5

    # They forbid what is idiomatic.
    - contextcheck # what must be finished after a context has ended gets a context of its own
    - err113 # errors that no caller compares are made where they occur
    - forcetypeassert # a type assertion that fails is a bug, and the panic names it
    - gochecknoglobals # tables, patterns and sentinel errors are global and never change
    - goconst # a repeated word of a test or a message needs no name
    - gosmopolitan # times are shown in the zone of the terminal
    - inamedparam
    - interfacebloat # inventory.Store and the API's services have the methods that they have
    - ireturn
    - mnd
    - noinlineerr
    - musttag # encoding/json finds DigitalOcean's members without tags where only the capitals differ
    - nilerr # an answer such as "not found" is often an outcome and not an error
    - nilnil # no pointer and no error: there is none
    - nonamedreturns # a name says what the second of two strings is
    - prealloc # slices that matter are measured in benchmarks
    - protogetter # messages of a request are never nil where their fields are read
    - recvcheck # decoding needs a pointer where the other methods take a value
    - tagalign
    - varnamelen

    # They are about SQL, or libraries that doproxy does not use, and take time all the same.
    - arangolint
    - ginkgolinter
    - rowserrcheck
    - spancheck
    - sqlclosecheck
    - testifylint
    - unqueryvet
    - zerologlint

    # Something else checks it.
    - errchkjson # errcheck; what cannot fail to encode needs no check
    - depguard # TestLayers: the import rules of docs/architecture.md
    - tagliatelle # names on disk and names of DigitalOcean's API are what they are
    - wrapcheck # revive and errorlint see to it that errors are compared and formatted well; the operation is added once, not at each return

    # Zero values are meant.
    - exhaustruct_v5
    - exhaustive # a switch over some phases says with default, or by its end, what the others do

    # Tests.
    - paralleltest # most tests have a world of their own in memory and take milliseconds; those that wait run in parallel
    - thelper # functions in a test's table are not helpers
    - tparallel
    - testpackage # a test of internals is in the package, named *_internal_test.go where both exist

    # DigitalOcean's documentation writes RateLimit-Limit, and net/http finds it so.
    - canonicalheader
    # A term, a lease and a connection are contexts with data: they end, and what was started for them ends with them.
    - containedctx

  settings:
    dupl:
      threshold: 200
    errcheck:
      exclude-functions:
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        - io.WriteString
        - (net/http.ResponseWriter).Write
    funlen:
      lines: 100
      statements: -1
      ignore-comments: true
    gocognit:
      min-complexity: 15 # the highest that passes; the functions in internal/model/readiness have up to 10
    gocritic:
      disabled-checks:
        - ifElseChain
    gosec:
      excludes:
        - G101 # it takes the names of settings for passwords
        - G104 # errcheck
        - G115 # conversions of bounded numbers
        - G204 # running HAProxy and its own helpers is doproxy's task
        - G304 # the operator names the files
        - G602 # it does not see lengths that were checked before
        - G702 # as G204
        - G703 # as G304
        - G404 # jitter needs no cryptographic randomness
    lll:
      line-length: 140
      tab-width: 1
    nestif:
      min-complexity: 4 # the lowest that fails; three nested ifs have 3
    nolintlint:
      require-explanation: true
      require-specific: true
    perfsprint:
      integer-format: false
      concat-loop: false
      string-format: false
    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: context-keys-type
        - name: dot-imports
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: errorf
        - name: exported
          arguments: [disableStutteringCheck]
        - name: increment-decrement
        - name: indent-error-flow
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: redefines-builtin-id
        - name: superfluous-else
        - name: time-naming
        - name: unexported-return
        - name: unreachable-code
        - name: var-declaration
        - name: var-naming
    sloglint:
      attr-only: false
      static-msg: true
      key-naming-case: snake
      no-global: all
    staticcheck:
      checks: [all, -ST1000, -ST1020, -ST1021, -ST1022, -QF1001, -QF1002, -QF1008] # revive checks comments; the others are matters of taste

    usetesting:
      os-mkdir-temp: false # the path of a Unix socket must be short, and t.TempDir's is not

  exclusions:
    generated: strict
    presets:
      - std-error-handling
    rules:
      - path: _test\.go
        linters: [dogsled, errcheck, forbidigo, funlen, gosec, lll, noctx, unparam]
      - path: _test\.go
        text: non-wrapping format verb # the error may be nil
        linters: [errorlint]
      - text: (net.Listen|os/exec.Command) must not be called # a listener opens at once; a process may outlive the call that starts it
        linters: [noctx]

issues:
  max-issues-per-linter: 0
  max-same-issues: 0

formatters:
  enable:
    - gofmt
    - goimports
  settings:
    goimports:
      local-prefixes: [github.com/doproxy/doproxy]
