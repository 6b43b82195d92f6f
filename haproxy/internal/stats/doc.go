// Package stats adds up the counters of HAProxy's workers into samples of pools, generations and servers. It does no I/O.
package stats
