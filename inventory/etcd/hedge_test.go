package etcd

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A store that is slow gets few calls more than are needed; one of whose members
// hangs, as many as that takes.
//
//test:race
func TestHedge(t *testing.T) {
	t.Parallel()
	const calls = 200
	for name, test := range map[string]struct {
		answers func(call int32) time.Duration
		most    int32
	}{
		"quick":          {func(int32) time.Duration { return time.Millisecond }, calls},
		"slow":           {func(int32) time.Duration { return 2 * hedgeAfter }, calls + hedgeBurst},
		"a member hangs": {func(call int32) time.Duration { return time.Duration(call%2) * time.Hour }, 2 * calls},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var made atomic.Int32
				var budget hedgeBudget
				for range calls {
					ctx, cancel := context.WithTimeout(t.Context(), DefaultTimeout)
					_, err := hedge(ctx, &budget, func(ctx context.Context) (int, error) {
						select {
						case <-time.After(test.answers(made.Add(1))):
							return 1, nil
						case <-ctx.Done():
							return 0, ctx.Err()
						}
					})
					cancel()
					if err != nil {
						t.Fatal(err)
					}
				}
				if made.Load() > test.most {
					t.Errorf("%d calls made for %d, want at most %d", made.Load(), calls, test.most)
				}
			})
		})
	}
}
