// Package clustercmd implements the cluster-wide commands, such as status, events, follow, pause and verify. It uses only the API.
// The command named cluster manages store members and is in storecmd.
package clustercmd
