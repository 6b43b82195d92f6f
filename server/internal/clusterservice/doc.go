// Package clusterservice implements ClusterService: status, events, apply, settings, pause, verification, site certificates, backup
// and recovery. It may read from the cloud, but changes only the store.
package clusterservice
