// Package phrase formats the fragments that errors, events and warnings share.
package phrase
