// Package tls manages the certificates that HAProxy serves: those of the cluster (Sites), the last good copies of the operator's files
// (Copies), and the service that checks files which only root may read.
package tls
