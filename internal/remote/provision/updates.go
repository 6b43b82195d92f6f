package provision

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/remote/osupdates"
)

// Updates says how a new machine installs its distribution's updates. The zero value skips them.
type Updates struct {
	Limit     time.Duration
	MayReboot bool
}

var (
	// FullUpdates is for a launch or a planned replacement.
	FullUpdates = Updates{Limit: 4 * time.Minute, MayReboot: true}
	// QuickUpdates is for a repair.
	QuickUpdates = Updates{Limit: 2 * time.Minute}
)

// ErrRebooting means that the caller must connect again, and repeat Install.
var ErrRebooting = errors.New("it is rebooting to complete its security updates")

// cleanupTime is how long the script may take beyond its limit, to stop a download or to wait for an earlier run.
const cleanupTime = time.Minute

// InstallUpdates installs the updates, once for each machine. Their failure is only a warning, which the machine's agent repeats.
func (r *Remote) InstallUpdates(ctx context.Context, u Updates, progress func(string)) (warning string, err error) {
	command := fmt.Sprintf(`sh -c "$(cat)" os-updates install %.0f`, u.Limit.Seconds())
	if u.MayReboot {
		command += " reboot"
	}
	limited, cancel := context.WithTimeout(ctx, u.Limit+cleanupTime)
	defer cancel()
	out, err := r.Run(limited, command, strings.NewReader(osupdates.Script()), progress)
	if lost, ok := errors.AsType[*RemoteError](err); ok && lost.status == 0 {
		return "", err
	} else if err != nil {
		return err.Error(), ctx.Err()
	}
	status := osupdates.Parse(out)
	if status.IsRebooting {
		return "", ErrRebooting
	}
	return status.Failure, nil
}
