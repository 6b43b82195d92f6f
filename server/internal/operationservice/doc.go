// Package operationservice implements OperationService. Operations are derived from the inventory instead of being stored, so a client
// can resume watching one on any node.
package operationservice
