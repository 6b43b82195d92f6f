package agent

import (
	"fmt"
	"os"
	"runtime"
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
