package api

import (
	"fmt"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// CreatesBlocked returns why no droplet is created in a pool until somebody acts:
// DigitalOcean refuses something until it is changed, or too many creates failed. It is nil
// if creates may go on by themselves, or only those of one generation may not.
func CreatesBlocked(p *pb.Pool) error {
	pool, backoff := ID(p.GetName()), p.GetCreateBackoff()
	field := backoff.GetRefusedField()
	message := "creates in pool " + pool + " are stopped: " + backoff.GetMessage()
	switch {
	case field == "" && backoff.GetStopTime() == nil, backoff.GetGeneration() != 0:
		return nil
	case field == inventory.TokenField:
		message = "DigitalOcean rejects requests with doproxy's token: " + backoff.GetMessage()
	case field != "" && field != secretsField: // doproxy itself rejects secrets that it cannot decrypt
		message = "DigitalOcean rejected creating droplets in pool " + pool + ": " + backoff.GetMessage()
	}
	wants := fmt.Sprintf("the desired size stays %d, and the droplets are created after the fix; change it with `doproxy scale %s=N`",
		p.GetDesired(), pool)
	if fix := backoff.GetFix(); fix != "" {
		if canRollBack(p.GetActiveRollout()) && field != inventory.TokenField {
			fix += ", or roll back to the previous template with " + rollbackCommand(pool, p.GetActiveRollout())
		}
		wants = fix + ": " + wants
	}
	return &Error{Code: codes.FailedPrecondition, Reason: ReasonCreatesBlocked, Subject: PoolName(pool), Message: message,
		Metadata: map[string]string{"pool": pool, "field": field, "desired": fmt.Sprint(p.GetDesired()), "fix": wants}}
}
