// Package progress waits for long-running operations and shows their progress on standard error.
package progress
