// Package driver keeps a running HAProxy in the desired state. One goroutine, the reconciler, applies runtime changes, writes the
// configuration file, reloads, repairs drift and collects samples.
package driver
