// Package project moves droplets and reserved IPs into their DigitalOcean projects. The API cannot create a droplet in a project.
// Moving is idempotent, so nothing is recorded, and each leader moves every resource once.
package project

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// interval collects new droplets into one call.
	interval    = 10 * time.Second
	maxInterval = 5 * time.Minute
	batchSize   = 50
	// reportAfter is how many failures in a row are reported. A new droplet may not be found at first.
	reportAfter = 2
)

// Mover moves droplets into a project, given by name or ID. A reserved IP follows the droplet that holds it.
type Mover interface {
	MoveToProject(ctx context.Context, project string, droplets []int64) error
}

// New returns the controller for one term of leadership.
func New(mover Mover) control.Controller {
	c := &controller{mover: mover, moved: map[int64]string{}, failures: map[string]failure{}}
	return control.Controller{
		Name: "project", Plan: c.plan, IsUnused: isUnused, CallTimeout: time.Minute,
		MinInterval: time.Second, RetryMin: time.Second, RetryMax: time.Minute,
	}
}

type controller struct {
	mover    Mover
	isMoving bool
	last     time.Time
	moved    map[int64]string   // the project of each droplet
	failures map[string]failure // by project
}

type failure struct {
	count int
	retry time.Time
	err   error
}

func isUnused(s *inventory.State) bool {
	for p := range s.Pools.Values() {
		if p.Template.Project != "" {
			return false
		}
	}
	return s.Settings.DefaultProject() == ""
}

// desired returns the project of each droplet that has one and may be moved now.
func desired(s *inventory.State) map[int64]string {
	all := map[int64]string{}
	if s.Pause != nil || isUnused(s) {
		return all
	}
	for n := range s.Nodes.Values() {
		all[n.Droplet] = s.Settings.DefaultProject()
	}
	for d := range s.Droplets.Values() {
		if p := s.Pools.Get(d.Pool); p != nil && p.Paused == nil && d.Status == "active" && !d.Phase.Leaving() {
			all[d.ID] = cmp.Or(p.Template.Project, s.Settings.DefaultProject())
		}
	}
	maps.DeleteFunc(all, func(id int64, project string) bool { return id == 0 || project == "" })
	return all
}

func (c *controller) plan(v control.View) control.Plan {
	if s := v.State; !s.Listed || s.Err != nil || c.isMoving {
		return control.Plan{}
	}
	want, due := desired(v.State), map[string][]int64{}
	maps.DeleteFunc(c.moved, func(id int64, project string) bool { return want[id] != project })
	for id, project := range want {
		if c.moved[id] == "" {
			due[project] = append(due[project], id)
		}
	}
	maps.DeleteFunc(c.failures, func(project string, _ failure) bool { return due[project] == nil })
	plan := control.Plan{Report: &control.Report{}}
	mayCall := v.Now.Sub(c.last) >= interval && (v.Budget == nil || v.Budget[cloud.Poll].N >= 2)
	for project, ids := range lists.ByKey(due) {
		plan.Next = v.Now.Add(time.Second)
		f := c.failures[project]
		if f.count >= reportAfter {
			plan.Report.Conditions = append(plan.Report.Conditions, inventory.Condition{
				Key: "project " + project, Type: condition.ProjectFailed, Message: f.err.Error(),
				Fix: "check template.project and defaults.project, and that the token has project:read and project:assign_resource",
			})
		}
		if mayCall && len(plan.Calls) == 0 && !v.Now.Before(f.retry) {
			slices.Sort(ids)
			plan.Calls = append(plan.Calls, c.moveCall(project, ids[:min(len(ids), batchSize)]))
		}
	}
	return plan
}

func (c *controller) moveCall(project string, ids []int64) control.Call {
	return control.NewCall("move to project", func(now time.Time) { c.isMoving, c.last = true, now },
		func(ctx context.Context) (control.None, error) {
			return control.None{}, c.mover.MoveToProject(ctx, project, ids)
		},
		func(a control.Answer[control.None]) {
			if c.isMoving = false; a.Err != nil {
				count := c.failures[project].count + 1
				c.failures[project] = failure{count, a.Ended.Add(control.Backoff(count, interval, maxInterval)), a.Err}
				return
			}
			delete(c.failures, project)
			for _, id := range ids {
				c.moved[id] = project
			}
		}, "project", project)
}
