package config

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/internal/model/treatment"
)

// Half of Global.MemoryMiB is for connections, and a fifth for the workers themselves. The agent and the system have the rest.

// Estimates of what HAProxy needs, in KiB.
const (
	workerKiB = 22 << 10 // for a worker without clients
	itemKiB   = 48       // in each worker, for a pool or a certificate
	serverKiB = 8        // in each worker
	// slotsPerKiB is how many possible connections take a KiB in each worker.
	slotsPerKiB = 7
)

const (
	// maxConnections is what the file limit of the packaged unit allows.
	maxConnections = 500_000
	// spareFiles are for listeners, threads and logs.
	spareFiles = 1000
	// maxOldWorkers bounds the cap on large machines, because each sample queries all old workers.
	maxOldWorkers = 10
	// finishingWorkers may exceed the cap while they finish requests.
	finishingWorkers = 2
)

// connectionLimit returns how many client connections fit into memory.
func (g Global) connectionLimit(bufferSize int) int {
	return min(g.MemoryMiB<<10/2/treatment.ConnectionKiB(bufferSize), maxConnections)
}

// OldWorkerLimit returns how many workers may keep serving their clients after reloads.
func OldWorkerLimit(c *Config) int {
	if c == nil {
		return maxOldWorkers
	}
	g := c.Global
	if g.MaxOldWorkers > 0 || g.MemoryMiB == 0 {
		return cmp.Or(g.MaxOldWorkers, maxOldWorkers)
	}
	each := workerKiB + cmp.Or(g.MaxConn, g.connectionLimit(defaultMaxHeader))/slotsPerKiB
	if c.HTTPS != nil {
		each += len(c.HTTPS.Names) * itemKiB
	}
	for i := range c.Backends {
		each += itemKiB + len(c.Backends[i].Servers)*serverKiB
	}
	return min(max(g.MemoryMiB<<10/5/each-finishingWorkers, 1), maxOldWorkers)
}

// limitHead begins the last section of a file that sets no connection limit of its own. That section limits file descriptors, from which
// HAProxy derives maxconn: with a maxconn above its ulimit, which the agent cannot see, it would pass the check and then fail to start.
const limitHead = "\n# Unless haproxy.maxconn is set, memory limits the connections to "

// withConnectionLimit appends the limit that follows from the memory, unless the operator has set one.
func (v *view) withConnectionLimit(file []byte) []byte {
	if v.Global.MemoryMiB == 0 || v.Global.MaxConn > 0 || setsConnectionLimit(file) {
		return file
	}
	connections := v.Global.connectionLimit(v.BufferSize)
	files := 2*connections + spareFiles
	for i := range v.Backends {
		files += len(v.Backends[i].Servers) // for health checks
	}
	return fmt.Appendf(file, "%s%d\nglobal\n    fd-hard-limit %d\n", limitHead, connections, files)
}

func setsConnectionLimit(file []byte) bool {
	keywords := []string{"maxconn", "ulimit-n", "fd-hard-limit"}
	if !slices.ContainsFunc(keywords, func(k string) bool { return bytes.Contains(file, []byte(k)) }) {
		return false // parsing is slow with many servers
	}
	return slices.ContainsFunc(parseSections(file), func(s section) bool {
		return s.kind == "global" && slices.ContainsFunc(s.lines, func(words []string) bool { return slices.Contains(keywords, words[0]) })
	})
}

// cutConnectionLimit returns the limit that withConnectionLimit has added, or 0, and the file without the number that follows the servers.
func cutConnectionLimit(file []byte) (connections int, rest []byte) {
	_, section, _ := bytes.Cut(file, []byte(limitHead))
	if _, err := fmt.Sscan(string(section), &connections); err != nil || bytes.Count(section, []byte("\n")) != 3 {
		return 0, file
	}
	return connections, bytes.TrimRight(file, "0123456789\n")
}
