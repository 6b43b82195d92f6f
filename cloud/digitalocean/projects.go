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

// CheckProject returns an error unless the account has a project with this name or ID.
func (a *Account) CheckProject(ctx context.Context, project string) error {
	_, err := a.c.projectID(ctx, project)
	return err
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

func (c *templateCheck) checkProject(ctx context.Context) error {
	project := c.template.Project
	if project == "" || slices.Contains(c.projects, project) {
		return nil
	}
	switch _, err := c.client.projectID(ctx, project); {
	case errors.Is(err, errNoProject) || IsRefused(err, http.StatusForbidden):
		c.addFaultf("project", "%v", err)
	case err != nil:
		return err
	default:
		c.projects = append(c.projects, project)
	}
	return nil
}
