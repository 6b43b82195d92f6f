package need

import "os"

// IsSampling reports whether matrices run only in part, as under `make test`. `make test-matrices` and plain `go test` run all of them.
func IsSampling() bool { return os.Getenv("DOPROXY_TEST_MATRICES") == "sample" }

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
