// Package calls decides which cloud API calls a plan may start. It applies backoff, ownership checks, batching, the account's rate limit
// and the polling schedule. It sends nothing, and its only records are those of delete batches.
package calls
