// Package nodecmd implements node, failover, reload and generate. Besides using the API, it runs the local haproxy and doproxy binaries
// to validate configuration.
package nodecmd
