package api

import (
	"fmt"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// MetadataLog is the key in ErrorInfo's metadata of the last log lines of a failed container or release command, separated by newlines.
const MetadataLog = "log"

// ReleaseFix says how to continue after a release command that failed or whose outcome is unknown. It is empty in any other state.
func ReleaseFix(pool, state string) string {
	switch inventory.ReleaseState(state) {
	case inventory.ReleaseFailed:
		return fmt.Sprintf("deploy a fix, or run the command again with `doproxy rollout resume %s`", pool)
	case inventory.ReleaseUnknown:
		return fmt.Sprintf("check whether the command took effect, then run `doproxy rollout resume %s` with `--release-command skip` "+
			"or `--release-command retry`", pool)
	}
	return ""
}

// bootText returns what the first booting container droplet is doing, as a suffix of an operation's message.
func bootText(droplets []*pb.Droplet) string {
	for _, d := range droplets {
		if d.GetBootMessage() != "" {
			return "; " + d.GetHostname() + ": " + d.GetBootMessage()
		}
	}
	return ""
}
