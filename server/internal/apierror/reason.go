package apierror

import (
	"fmt"

	"github.com/doproxy/doproxy/api"
)

// MaxReason limits a request's reason, in bytes.
const MaxReason = 500

// CheckReason validates a request's reason field.
func CheckReason(reason string) error {
	var v api.Violations
	v.Check(len(reason) <= MaxReason, "reason", reason, fmt.Sprintf("is too long: at most %d bytes", MaxReason))
	return v.Err()
}
