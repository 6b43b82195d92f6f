package agent

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	runtimemetrics "runtime/metrics"
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// limitCores has the agent compute on half of the cores that it may use. HAProxy needs them, and an agent's work comes in small pieces, for
// each of which Go would wake a thread on an idle core: that takes more time than the work.
func limitCores() {
	runtime.GOMAXPROCS(max(1, runtime.GOMAXPROCS(0)/2))
}

// machineMemoryMiB returns the machine's memory, or 0 if it is unknown. The limit of the agent's cgroup does not apply to HAProxy's unit.
func machineMemoryMiB() int {
	var kib int
	text, _ := os.ReadFile("/proc/meminfo")
	_, _ = fmt.Sscanf(string(text), "MemTotal: %d kB", &kib)
	return kib >> 10
}

// usualMemory is what Go's heap may grow to, in bytes, before garbage is collected
// more often than it costs least.
const usualMemory = 96 << 20

// minHeadroom is the least room for garbage. The limit stays at usualMemory until only this much is left.
const minHeadroom = usualMemory / 3

// tuneCollector has garbage collected rarely as long as the agent lives in tens of
// megabytes: memory is cheaper then than the processor time that HAProxy could
// have. It is collected sooner when there is more, as while many clients ask at once.
func tuneCollector(ctx context.Context) {
	debug.SetGCPercent(300)
	live := []runtimemetrics.Sample{{Name: "/gc/heap/live:bytes"}}
	var limit int64
	for {
		runtimemetrics.Read(live)
		// With a limit close to what lives, Go would do little else than collect.
		if next := max(usualMemory, 2*int64(live[0].Value.Uint64())-minHeadroom); next != limit { // setting it stops all goroutines
			limit = next
			debug.SetMemoryLimit(limit)
		}
		if timing.Sleep(ctx, inventory.UntilTick(time.Second)) != nil {
			return
		}
	}
}
