package haproxy

import (
	"github.com/doproxy/doproxy/haproxy/internal/stats"
)

// WorkerCounts is what one worker of HAProxy has counted since it began.
type WorkerCounts = stats.WorkerCounts

// PoolCounts is what one worker says of one pool.
type PoolCounts = stats.PoolCounts

// Counters adds up what the workers of one HAProxy have counted. All statistics of pools, generations and servers are made from
// that. Its zero value is ready.
type Counters = stats.Counters

// Sample is what HAProxy sees of everything at one time.
type Sample = stats.Sample

// ServerHealth is what HAProxy sees of one server.
type ServerHealth = stats.ServerHealth

// ServerFigures is how a server has responded lately, in all workers.
type ServerFigures = stats.ServerFigures

// Traffic is a snapshot of the counters of all workers.
type Traffic = stats.Traffic

// TrafficCounts are the counters of a pool or server.
type TrafficCounts = stats.TrafficCounts

// MinCompared is how many servers a pool must have to be compared with each other.
const MinCompared = stats.MinCompared

// HungRequest is a request whose client gave up. Unless it may be a long poll, it is the application's failure.
type HungRequest = stats.HungRequest
