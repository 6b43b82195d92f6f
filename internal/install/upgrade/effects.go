package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// checkEffects returns the changed defaults that affect this node's cluster. It fails if this version would lock an admin out, reject
// the node's HAProxy template, or remove the headers of an undeclared proxy. With Force, a check that a broken agent prevents is skipped,
// because the upgrade may be its repair.
func (h *host) checkEffects(ctx context.Context, o Options) ([]string, error) {
	from, err := formatsOf(ctx, h.previousProgram())
	if err != nil {
		return nil, err
	}
	if err := h.checkTemplate(ctx, o.Force); err != nil {
		return nil, err
	}
	if from.Defaults >= len(changedDefaults) {
		return nil, nil
	}

	st, err := h.savedInventory(ctx, o)
	if err != nil {
		return nil, unchecked("which changed defaults affect the cluster", err, o.Force)
	}
	changes := changedDefaults[from.Defaults:]
	if err := h.checkFrontProxy(ctx, changes, st, o); err != nil {
		return nil, err
	}
	return describeChanges(changes, st, h.cfg)
}

// savedInventory returns the agent's copy of the records, once it has every change that the agent has applied. The API does not show them
// as they are stored.
func (h *host) savedInventory(ctx context.Context, o Options) (st *inventory.State, err error) {
	v, _ := h.Observe(ctx) // an agent that is down has applied nothing
	applied := inventory.Revision(v.self().GetAppliedRevision())
	if o.Force {
		applied, o.Timeout = 0, 0
	}

	err = poll(ctx, o.Timeout, h.progress, func() (err error) {
		st, err = inventory.LoadState(h.cfg.SavedInventoryFile())
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err != nil || st.Meta == nil || st.Revision < applied {
			return errors.New("the agent has not saved the latest changes to disk")
		}
		return nil
	})
	return st, err
}

// checkTemplate renders the node's custom template, if it has one. If the agent rejected it, HAProxy would keep an old configuration.
func (h *host) checkTemplate(ctx context.Context, force bool) error {
	if h.cfg.HAProxy.Template == "" {
		return nil
	}

	var data haproxy.Config
	err := h.call(ctx, func(ctx context.Context, c *client.Client) error {
		res, err := c.GetTemplateData(ctx, &pb.GetTemplateDataRequest{})
		if err != nil {
			return err
		}
		return json.Unmarshal([]byte(res.GetData()), &data)
	})
	if err != nil {
		return unchecked("the custom HAProxy template", err, force)
	}

	template, err := haproxy.TemplateFile(h.cfg.HAProxy.Template)()
	if err == nil {
		_, err = haproxy.Render(template, data)
	}
	if err != nil {
		return fmt.Errorf("the new version rejects %s: %w", h.cfg.HAProxy.Template, err)
	}
	return nil
}

// unchecked returns the error for a check that could not run, or nil with force.
func unchecked(subject string, err error, force bool) error {
	if force {
		return nil
	}
	return fmt.Errorf("cannot check %s (add --force to skip that): %w", subject, err)
}
