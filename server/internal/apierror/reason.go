package apierror

import (
	"fmt"

	"github.com/doproxy/doproxy/api"
)

// MaxReason bounds what people write to explain a request.
const MaxReason = 500

func CheckReason(reason string) error {
	var v api.Violations
	v.Check(len(reason) <= MaxReason, "reason", reason, fmt.Sprintf("is too long: at most %d bytes", MaxReason))
	return v.Err()
}
