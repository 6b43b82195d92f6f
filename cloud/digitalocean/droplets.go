package digitalocean

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/userdata"
)

// Create creates droplets in one call. A name that the answer lacks is missing from the
// result: its outcome is unknown. After a refusal it sends the requests of CheckTemplate.
func (c *Client) Create(ctx context.Context, req cloud.CreateRequest) ([]cloud.Droplet, error) {
	body, err := c.createRequest(req)
	if err != nil {
		return nil, fmt.Errorf("creating droplets: %w", err)
	}
	answer, err := c.do(ctx, http.MethodPost, "v2/droplets", body)
	if err != nil {
		err = c.explainRefusal(ctx, req.Template, classify(err, false))
		return nil, fmt.Errorf("creating droplets %s: %w", strings.Join(req.Names, ", "), err)
	}
	var all []json.RawMessage
	if err := decode(answer["droplets"], &all); err != nil || all == nil {
		return nil, fmt.Errorf("creating droplets %s: %w: the response has no droplets", strings.Join(req.Names, ", "), cloud.ErrAmbiguous)
	}
	var created []cloud.Droplet
	for _, raw := range all {
		var g droplet
		if d := c.dropletOf(&g, decode(raw, &g)); d.ID > 0 && slices.Contains(req.Names, d.Name) {
			d.Pool = req.Pool // the answer to a create may lack the tags
			c.newDroplets.add(d.ID)
			created = append(created, d)
		}
	}
	return created, nil
}

// invalidRequest is the error for a request that is not sent.
func invalidRequest(format string, args ...any) *cloud.RefusedError {
	return &cloud.RefusedError{ID: "invalid_request", Message: fmt.Sprintf(format, args...)}
}

func (c *Client) createRequest(req cloud.CreateRequest) (*godo.DropletMultiCreateRequest, error) {
	if n := len(req.Names); n == 0 || n > cloud.MaxCreate {
		return nil, invalidRequest("%d names in one call: must be 1 to %d", n, cloud.MaxCreate)
	}
	tags, err := checkTags(req.Template.Tags)
	if err != nil {
		return nil, &cloud.RefusedError{ID: "invalid_request", Message: "tag " + err.Error(), Field: "template.tags"}
	}
	tags = append([]string{c.cluster, cloud.PoolTag(req.Pool)}, tags...)
	t := req.Template
	if t.UserDataSource != "" {
		// The file may appear without a change of the template, so that no field is to blame.
		if t.UserData, err = c.userData(t.UserDataSource); err != nil {
			return nil, &cloud.RefusedError{ID: "no_user_data", Message: err.Error()}
		}
	}
	t.UserData, _ = userdata.Encode(t.UserData) // what has no ASCII form got a warning when its file was read
	body := &godo.DropletMultiCreateRequest{
		Names:      req.Names,
		Region:     t.Region,
		Size:       t.Size,
		SSHKeys:    []godo.DropletCreateSSHKey{},
		IPv6:       t.IPv6,
		Monitoring: t.Monitoring,
		Backups:    t.Backups,
		UserData:   t.UserData,
		Tags:       tags,
		VPCUUID:    t.VPC,
	}
	if id, err := strconv.Atoi(t.Image); err == nil {
		body.Image.ID = id
	} else {
		body.Image.Slug = t.Image
	}
	for _, key := range t.SSHKeys {
		if id, err := strconv.Atoi(key); err == nil {
			body.SSHKeys = append(body.SSHKeys, godo.DropletCreateSSHKey{ID: id})
		} else {
			body.SSHKeys = append(body.SSHKeys, godo.DropletCreateSSHKey{Fingerprint: key})
		}
	}
	return body, nil
}

// checkTags checks the tags that an operator gives droplets.
func checkTags(tags []string) ([]string, error) {
	for _, tag := range tags {
		if !tagPattern.MatchString(tag) || len(tag) > maxTag {
			return nil, fmt.Errorf("%q: use up to %d letters, digits, colons, dashes and underscores", tag, maxTag)
		}
		if isReservedTag(tag) {
			return nil, fmt.Errorf("%q: tags that begin with %s, %s or %s are reserved for doproxy", tag, clusterPrefix, poolPrefix,
				batchPrefix)
		}
	}
	return tags, nil
}

// List returns every droplet with the cluster's tag, or an error.
func (c *Client) List(ctx context.Context) ([]cloud.Droplet, error) {
	read := entries[droplet](c, "v2/droplets", "droplets", url.Values{"tag_name": {c.cluster}})
	answer, err := listAll(ctx, "droplets", false, read, func(e *entry[droplet]) int64 { return e.value.ID })
	if err != nil {
		return nil, err
	}
	var networks []string
	listed := make(map[int64]bool, len(answer))
	for i := range answer {
		listed[answer[i].value.ID] = true
		networks = append(networks, answer[i].value.VPC)
	}
	c.newDroplets.observeList(listed)
	c.refreshVPCs(ctx, networks)
	all := make([]cloud.Droplet, 0, len(answer))
	for i := range answer {
		g := &answer[i].value
		if ours, _, _ := c.ownership(g.Tags); !ours && g.Tags != nil {
			return nil, fmt.Errorf("listing droplets: the response includes droplet %d, which lacks the tag %s", g.ID, c.cluster)
		}
		if g.Tags == nil {
			answer[i].err = errors.Join(answer[i].err, errNoTags)
		}
		all = append(all, c.dropletOf(g, answer[i].err))
	}
	return all, nil
}

var errNoTags = errors.New("its tags are missing from the response")

// Get returns one droplet. One that lacks the cluster's tag is returned together with a
// *cloud.RefusedError.
func (c *Client) Get(ctx context.Context, id int64) (cloud.Droplet, error) {
	d, err := c.get(ctx, id)
	if err != nil {
		return cloud.Droplet{}, err
	}
	if ours, _, _ := c.ownership(d.Tags); !ours {
		return d, fmt.Errorf("getting droplet %d: %w", id,
			&cloud.RefusedError{ID: cloud.NotOurs, Message: fmt.Sprintf("droplet %d lacks the tag %s", id, c.cluster)})
	}
	return d, nil
}

func (c *Client) get(ctx context.Context, id int64) (cloud.Droplet, error) {
	answer, err := c.getObject(ctx, fmt.Sprintf("v2/droplets/%d", id), "droplet")
	if err := c.newDroplets.resolve(id, translate(err, true, "getting droplet %d", id)); err != nil {
		return cloud.Droplet{}, err
	}
	var g droplet
	wrong := decode(answer, &g)
	switch {
	case g.ID != id:
		return cloud.Droplet{}, fmt.Errorf("getting droplet %d: %w: the response describes another droplet", id, cloud.ErrAmbiguous)
	case g.Tags == nil:
		return cloud.Droplet{}, fmt.Errorf("getting droplet %d: %w: %w", id, cloud.ErrAmbiguous, errNoTags)
	}
	return c.dropletOf(&g, wrong), nil
}

// Adopt tags a droplet. The pool's tag comes first, so that no list shows the droplet in the
// cluster without a pool. It sends up to six requests, and more while a new tag is not found.
func (c *Client) Adopt(ctx context.Context, req cloud.AdoptRequest) error {
	id, pool := req.ID, req.Pool
	d, err := c.get(ctx, id)
	if err != nil {
		return err
	}
	refuse := func(why, message string) error {
		return fmt.Errorf("adopting droplet %d: %w", id, &cloud.RefusedError{ID: why, Message: message})
	}
	ours, others, in := c.ownership(d.Tags)
	switch {
	case others:
		return refuse(cloud.NotOurs, "it has the tag of another doproxy cluster")
	case in != "" && in != pool:
		return refuse(cloud.NotOurs, fmt.Sprintf("it has the tag of pool %s", in))
	case in == "" && !ours && !req.Untagged:
		return refuse(cloud.NotOptedIn, fmt.Sprintf("%s, image %s, created %s, does not have the tag %s",
			d.Name, d.Image, d.Created.Format("2006-01-02 15:04 UTC"), cloud.PoolTag(pool)))
	}
	if in != pool {
		if err := c.tag(ctx, id, cloud.PoolTag(pool)); err != nil {
			return err
		}
	}
	if !ours {
		return c.tag(ctx, id, c.cluster)
	}
	return nil
}

// tag tags a droplet, and creates the tag if the API does not know it.
func (c *Client) tag(ctx context.Context, id int64, tag string) error {
	req := &godo.TagResourcesRequest{Resources: []godo.Resource{{ID: strconv.FormatInt(id, 10), Type: godo.DropletResourceType}}}
	_, err := c.api.Tags.TagResources(ctx, tag, req)
	if err != nil && errors.Is(classify(err, true), cloud.ErrNotFound) {
		if err := c.createTag(ctx, tag); err != nil {
			return err
		}
		err = c.applyNewTag(ctx, tag, req)
	}
	return translate(err, false, "tagging droplet %d with %s", id, tag)
}

// Delete deletes a droplet. It checks no tag: List or Get must have shown recently that the
// droplet belongs to the cluster.
func (c *Client) Delete(ctx context.Context, id int64) error {
	_, err := c.api.Droplets.Delete(ctx, int(id))
	return c.newDroplets.resolve(id, translate(err, true, "deleting droplet %d", id))
}

// PowerOn powers a droplet on. It checks no tag either.
func (c *Client) PowerOn(ctx context.Context, id int64) error {
	_, _, err := c.api.DropletActions.PowerOn(ctx, int(id))
	return c.newDroplets.resolve(id, translate(err, true, "powering on droplet %d", id))
}
