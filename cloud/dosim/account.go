package dosim

import (
	"math/rand/v2"
	"time"
)

// account is the data that the API reads and edits. It runs nothing: servers, timers and the lock belong to Sim.
type account struct {
	options Options
	prefix  block
	state   *state
	ghosts  []ghost              // droplets that are gone and still shown, ascending by end
	lagging map[string]time.Time // until when new resources are hidden; see startLag

	lateChanges []lateChange // oldest first
	random      *rand.Rand   // from Options.Seed
}

// accountUUID names the one account that there is.
const accountUUID = "5d0a1c40-0000-4000-8000-00000000d051"

func (s catalogueAPI) getAccount(*request) answer {
	return ok(map[string]any{"account": map[string]any{
		"droplet_limit":     s.options.DropletLimit,
		"floating_ip_limit": s.options.ReservedIPLimit,
		"reserved_ip_limit": s.options.ReservedIPLimit,
		"volume_limit":      100,
		"email":             "sim@example.com",
		"name":              "Simulator",
		"uuid":              accountUUID,
		"email_verified":    true,
		"status":            "active",
		"status_message":    "",
		"team":              map[string]string{"uuid": accountUUID, "name": "Simulator"},
	}})
}

func (s catalogueAPI) getBalance(r *request) answer {
	return ok(map[string]string{
		"month_to_date_balance": "0.00", "account_balance": "0.00", "month_to_date_usage": "0.00",
		"generated_at": r.now.UTC().Format(time.RFC3339),
	})
}
