// Package storeservice implements StoreService: Raft membership, join tokens, migration between stores, and raw records.
package storeservice
