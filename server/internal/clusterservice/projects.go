package clusterservice

import (
	"context"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// projectChecker is an optional interface of Account.
type projectChecker interface {
	// CheckProject returns why a project cannot be used, or "". The error is why it could not be checked.
	CheckProject(ctx context.Context, project string) (fault string, err error)
}

// checkProjects rejects a newly named project that cannot be used. If DigitalOcean does not respond, the leader reports it later.
func (s *Service) checkProjects(ctx context.Context, st *inventory.State, settings *pb.Settings, pools []*inventory.Pool) error {
	checker, ok := s.Account.(projectChecker)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	known := map[string]bool{"": true, st.Settings.DefaultProject(): true}
	for p := range st.Pools.Values() {
		known[p.Template.Project] = true
	}
	check := func(field, project string) error {
		if known[project] {
			return nil
		}
		known[project] = true
		switch fault, err := checker.CheckProject(ctx, project); {
		case err != nil:
			s.Logger.Warn("cannot check a project", "project", project, "error", err)
		case fault != "":
			return api.Invalid(field, project, fault)
		}
		return nil
	}
	for _, p := range pools {
		if err := check(api.PoolName(p.Name)+".template.project", p.Template.Project); err != nil {
			return err
		}
	}
	return check("defaults.project", settings.GetDefaults().GetProject())
}
