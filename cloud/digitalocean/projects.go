package digitalocean

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/digitalocean/godo"
)

var errNoProject = errors.New("the account has no project")

// projectID finds a project by its ID or its name, which is unique.
func (c *Client) projectID(ctx context.Context, project string) (string, error) {
	all, err := listAll(ctx, "projects", false, c.api.Projects.List, func(p *godo.Project) string { return p.ID })
	if err != nil {
		return "", err
	}
	for i := range all {
		if all[i].Name == project || strings.EqualFold(all[i].ID, project) {
			return all[i].ID, nil
		}
	}
	return "", fmt.Errorf("%w %q: see `doctl projects list`", errNoProject, project)
}

// CheckProject returns why a project, given by name or ID, cannot be used, or "". The error is why it could not be checked.
func (c *Client) CheckProject(ctx context.Context, project string) (fault string, err error) {
	switch _, err = c.projectID(ctx, project); {
	case errors.Is(err, errNoProject):
		return "is not a project of the account: see `doctl projects list`", nil
	case IsRefused(err, http.StatusForbidden):
		return "needs a DigitalOcean token with the scopes project:read and project:assign_resource", nil
	}
	return "", err
}

// CheckProject is Client.CheckProject.
func (a *Account) CheckProject(ctx context.Context, project string) (fault string, err error) {
	return a.c.CheckProject(ctx, project)
}

// MoveToProject moves droplets into a project, given by name or ID. Their reserved IPs follow them: DigitalOcean rejects moving an
// assigned one by itself with status 412 (digitalocean/terraform-provider-digitalocean#1264).
func (a *Account) MoveToProject(ctx context.Context, project string, droplets []int64) error {
	id, err := a.c.projectID(ctx, project)
	if err != nil {
		return err
	}
	urns := make([]any, len(droplets))
	for i, droplet := range droplets {
		urns[i] = godo.ToURN("Droplet", droplet)
	}
	moved, _, err := a.c.api.Projects.AssignResources(ctx, id, urns...)
	for _, r := range moved {
		if slices.Contains([]string{"not_found", "service_down"}, r.Status) {
			return fmt.Errorf("moving %s to project %q: %s", r.URN, project, r.Status)
		}
	}
	return translate(err, false, "moving droplets to project %q", project)
}
