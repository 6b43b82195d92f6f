// Package lifecycle brings the records in line with what was observed. It moves each droplet through its phases, stores the cloud's
// values, adopts orphans, marks lost droplets, and keeps each pool's create backoff. It does not decide how many droplets a pool has.
package lifecycle
