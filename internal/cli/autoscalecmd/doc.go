// Package autoscalecmd implements autoscale. Replays run locally; the other subcommands use the API.
package autoscalecmd
