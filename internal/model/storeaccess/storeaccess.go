// Package storeaccess tells a store that a node cannot use from a store that is down. The advice for an outage, which ends in disaster
// recovery, does harm when the members are healthy and only a certificate or a permission is wrong, or the records are gone.
package storeaccess

import (
	"errors"

	"github.com/doproxy/doproxy/inventory"
)

// Error is a TLS, authentication or permission error between a node and a store that responds.
type Error struct {
	Err error
	Fix string
}

// Error implements error.
func (e *Error) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Fix returns the fix of the Error that err wraps, or that of a wiped store. Otherwise it returns "".
func Fix(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Fix
	}
	if errors.Is(err, inventory.ErrWiped) {
		return "if the store was lost, recreate the inventory with `doproxy rebuild`; " +
			"see `doproxy help docs/disaster-recovery.md#the-store-is-lost`"
	}
	return ""
}
