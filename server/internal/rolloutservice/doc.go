// Package rolloutservice implements RolloutService: it reports, pauses, promotes, restarts and rolls back rollouts, which the leader
// carries out.
package rolloutservice
