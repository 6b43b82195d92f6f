package need

import "os"

// MatricesVariable is the environment variable in which runtests asks for "sample" or "all".
const MatricesVariable = "DOPROXY_TEST_MATRICES"

// IsSampling reports whether matrices run only in part, as in CI. `make test-release` and plain `go test` run all of them.
func IsSampling() bool { return os.Getenv(MatricesVariable) == "sample" }

// Sample returns the rows of a matrix to run: all of them, or while sampling the first and then every nth.
func Sample[T any](rows []T, n int) (sample []T) {
	if !IsSampling() {
		return rows
	}
	for i := 0; i < len(rows); i += n {
		sample = append(sample, rows[i])
	}
	return sample
}
