// Package probing decides when the leader may send a probe, which is a request like a client's to one droplet. It reads no clock and does
// no I/O: package probes in internal/controller sends what it allows.
//
// Each trial has a Series, and states its Need in every plan. The Scheduler meets all needs within these limits, so that
// probes cannot overload the application that they test:
//
//   - A droplet has at most one open probe, and then rests for three times its response time.
//   - The old droplets get a baseline before the change, and another probe only after a new one has failed, or after a migration.
//   - A change has a Budget.
//   - At most MaxStartsPerSecond probes start each second. Open probes do not count, so one that hangs delays no other droplet's.
package probing
