// Package client calls a doproxy cluster from Go, as the command line does.
//
// A Client has every method of the API. It asks one node after the other: a request that only reads, or that counts once however often it
// arrives, is repeated when its answer was lost. [Follow] opens a stream again that was lost. Errors are of the type [*Error].
//
// Each change gets a new request ID, unless the caller has set one. A retry has the same ID, so the change counts once.
//
// Which cluster is called, and as whom, comes from [Options], the environment and the contexts of the command line, so that a program
// without options calls the cluster that `doproxy context use` chose.
package client
