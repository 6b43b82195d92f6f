// Package rolloutcmd implements rollout, which inspects and controls deployments through the API.
package rolloutcmd
