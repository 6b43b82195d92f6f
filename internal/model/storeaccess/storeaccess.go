// Package storeaccess tells a store that a node cannot use from a store that is down. The advice for an outage, which ends in disaster
// recovery, does harm when the members are healthy and only a certificate or a permission is wrong.
package storeaccess

import "errors"

// Error is a TLS, authentication or permission error between a node and a store that responds.
type Error struct {
	Err error
	Fix string
}

// Error implements error.
func (e *Error) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Fix returns the fix of the Error that err wraps, or "" if there is none.
func Fix(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Fix
	}
	return ""
}
