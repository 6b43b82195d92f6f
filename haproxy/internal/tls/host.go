package tls

import (
	"log/slog"
	"time"

	"github.com/doproxy/doproxy/haproxy/runtime"
)

// Host is the HAProxy that serves the certificates.
type Host struct {
	ConfigFile, Binary string
	Client             *runtime.Client
	Checker            Checker
	Logger             *slog.Logger
	Now                func() time.Time
	// RequestReload schedules a reload.
	RequestReload func(reason string)
	// RefreshCopies schedules an update of the copies of the operator's certificate files.
	RefreshCopies func()
}
