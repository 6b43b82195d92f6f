// Package release runs each pool's release command at most once per release, and explains container droplets that fail to boot.
//
// Droplets of a release whose command has not succeeded pull the image and wait. The leader records one of them as the runner before it
// asks that droplet to run the command. A status unit runs it only once, so any leader may repeat that request, but only an operator can
// have it sent to a second droplet. Droplets are told to start after the success is recorded.
//
//	pending ──▶ running ──▶ succeeded
//	   │           ├──────▶ failed ───┐
//	   ▼           ▼                  ├─ operator ─▶ pending, or skipped
//	   └────▶ unverified ─▶ unknown ──┘
//
// Stored state may be older than the droplets, after a restore or a rebuild. What a droplet reports therefore overrides it, and a release
// that was pending then is unverified: it becomes unknown unless a droplet knows its outcome.
//
// It also reports the exits of new containers, and commits the steps that keep linked pools on their source's release.
//
// This package creates and deletes no droplets, and judges no release. What it records is evidence for internal/model/release.
package release
