// Package edit has the pool changes that several services share: specification, size, routes, hostname ordinals and rollout deadlines.
// Except for deadlines, it adds to the caller's transaction and commits nothing.
package edit
