package haproxy

import (
	"log/slog"
	"time"

	"github.com/doproxy/doproxy/haproxy/runtime"
)

// tlsHost is the HAProxy that serves the certificates.
type tlsHost struct {
	ConfigFile, Binary string
	Client             *runtime.Client
	Checker            checker
	Logger             *slog.Logger
	Now                func() time.Time
	// RequestReload schedules a reload.
	RequestReload func(reason string)
	// RefreshCopies schedules an update of the copies of the operator's certificate files.
	RefreshCopies func()
}
