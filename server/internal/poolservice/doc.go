// Package poolservice implements PoolService: it reads, updates, scales and deletes pool records.
package poolservice
