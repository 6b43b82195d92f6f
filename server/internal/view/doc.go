// Package view builds the pool, rollout and certificate messages that several services return. It does no I/O.
package view
