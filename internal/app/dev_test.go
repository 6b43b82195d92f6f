package app

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/cli"
)

// `doproxy dev` has the simulator within it: nothing else needs to be built for a first try.
//
//test:race
func TestSimulatorWithin(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ready := filepath.Join(t.TempDir(), "ready.json")
	ended := make(chan int, 1)
	go func() {
		ended <- cli.Execute(ctx, Command(""), []string{"dev", "dosim", "--ready-file", ready, "--limited-token", "t1=droplet:read"})
	}()
	for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
		if _, err := os.Stat(ready); err == nil {
			cancel()
			if code := <-ended; code != cli.ExitOK {
				t.Errorf("exit code %d", code)
			}
			return
		}
		select {
		case code := <-ended:
			t.Fatalf("it ended with exit code %d", code)
		default:
		}
	}
	t.Error("it is not ready")
}
