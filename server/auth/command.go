package auth

import (
	"github.com/doproxy/doproxy/api"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

var commandMethods = []string{pb.JobService_RunCommand_FullMethodName, pb.JobService_StopCommand_FullMethodName}

// MayRunCommands reports whether the caller may run one-off commands in its pools, and read their output. A command can read the pool's
// secrets, and so can a caller with AllowApply, by declaring a job.
func (i *Identity) MayRunCommands() bool { return i.IsAdmin() || i.AllowApply }

func (i *Identity) checkCommands() error {
	if i.MayRunCommands() {
		return nil
	}
	e := denied(i, api.ReasonRoleMissing,
		"a one-off command can read the pool's secrets, so it requires the right to deploy there, which "+i.Name+" lacks")
	e.Metadata["fix"] = "ask an admin for an invitation or a token with --role operator --pool POOL --allow-apply"
	e.Claim = api.NothingChanged
	return e
}
