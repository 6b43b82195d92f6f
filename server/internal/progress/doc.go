// Package progress tracks creates, deletes, drains, failovers and rollouts through successive states. The RPC that starts the work and
// OperationService share these followers. It only reads.
package progress
