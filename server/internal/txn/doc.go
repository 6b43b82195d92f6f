// Package txn is the services' access to the inventory. Run commits a guarded transaction, retries conflicts and makes request IDs
// idempotent. Store.Follow drives streams from the mirror.
package txn
