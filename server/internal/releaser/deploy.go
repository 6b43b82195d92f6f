package releaser

import (
	"cmp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/running"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/apierror"
)

// Deploy changes parts of a pool's container. Zero members keep their stored values, so without an image it changes only secrets.
type Deploy struct {
	Image    string
	Port     uint16
	Registry *inventory.Registry
	Secrets  map[string]string
}

// WithSecrets returns the deploy with each of its secrets replaced, like inventory.PoolSpec.WithSecrets.
func (d Deploy) WithSecrets(replace func(field, text string) string) Deploy {
	var spec inventory.PoolSpec
	spec.Template.Container = &inventory.Container{Image: d.Image, Registry: d.Registry, Secrets: d.Secrets}
	c := spec.WithSecrets(replace).Template.Container
	return Deploy{Image: d.Image, Port: d.Port, Registry: c.Registry, Secrets: c.Secrets}
}

// FromApply validates the pool of an ApplyRequest, and translates the request's flags into what it asks for.
func FromApply(v *api.Violations, req *pb.ApplyRequest) Request {
	w := Request{Prefix: req.GetPool().GetName() + ".", UnsetSecrets: req.GetUnsetSecrets(), SkipsGuard: req.GetSkipGuard()}
	w.Spec = api.SpecFromProto(req.GetPool())

	w.Image = req.GetImage()
	w.ImageFrom = api.ID(req.GetImageFrom())
	checkImageRequest(v, req, w.Prefix)

	switch given := req.GetPool().GetTemplate().GetContainer(); {
	case !req.GetDeploy():
		v.CheckPool(poolToValidate(req), w.Prefix)
		w.IsFile = !req.GetFromBackup()
		if NamesImage(req) {
			w.Kind = release.Deploy
		}
	case changesOnlySecrets(req): // they are validated with the stored ones
		_, err := api.ParsePool("name", req.GetPool().GetName())
		v.Check(err == nil, w.Prefix+"name", req.GetPool().GetName(), "must be pools/{pool}")
		w.Kind = release.SetSecrets
	default:
		pool := &pb.Pool{Name: req.GetPool().GetName(), Max: 1, Template: &pb.Template{Container: cmp.Or(given, new(pb.Container))}}
		if NamesImage(req) {
			pool = withAnyImage(pool)
		}
		v.CheckPool(pool, w.Prefix)
		w.Kind = release.Deploy
	}

	if req.GetDeploy() { // it ignores all other fields
		c := cmp.Or(w.Spec.Template.Container, new(inventory.Container))
		w.Deploy = &Deploy{Image: c.Image, Port: c.Port, Registry: c.Registry, Secrets: c.Secrets}
		w.Spec = inventory.PoolSpec{Name: w.Spec.Name}
	}
	if req.GetFromBackup() {
		w.Kind = release.Restore
	}
	return w
}

func changesOnlySecrets(req *pb.ApplyRequest) bool {
	c := req.GetPool().GetTemplate().GetContainer()
	changesImage := c.GetImage() != "" || c.GetPort() != 0 || c.GetRegistry() != nil
	return !changesImage && !NamesImage(req) && len(c.GetSecrets())+len(req.GetUnsetSecrets()) > 0
}

// image returns the image that the request names, or "".
func (w *Request) image() string {
	if w.Deploy != nil {
		return w.Deploy.Image
	}
	return cmp.Or(w.Spec.Template.Container, new(inventory.Container)).Image
}

// expandDeploy makes Spec the whole pool p, with the changes of Deploy.
func (w *Request) expandDeploy(st *inventory.State, p *inventory.Pool) error {
	given := w.Deploy
	switch field := w.Prefix + "template.container"; {
	case p == nil:
		return apierror.PoolNotFound(w.Spec.Name)
	case p.Members != nil:
		return api.PoolHasMembers(p.Name)
	case p.Template.Container != nil:
		if err := w.checkKeepsRunning(running.Compare(st, p), given); err != nil {
			return err
		}
	case runsApplication(st, p):
		return api.Invalid(field, nil, "is not set: add it to the pool's file and run `doproxy apply` first")
	case given.Image == "":
		return api.Invalid(field, nil,
			"is not set, and only containers get secrets: add it to the pool's file, or put them into template.user_data")
	}
	c := *cmp.Or(p.Template.Container, &inventory.Container{Port: p.Backend.Port})
	w.Spec = p.PoolSpec
	w.Spec.Template.Container, c.Secrets = &c, given.Secrets
	if given.Image == "" {
		return nil
	}
	if given.Port != 0 {
		c.Port, c.PortDetected = given.Port, false
	}
	c.Image, c.Registry, w.Spec.Backend.Port = given.Image, given.Registry, c.Port
	c.Registry = c.NormalRegistry()
	var v api.Violations
	v.CheckPool(api.SpecToProto(w.Spec), w.Prefix)
	return v.Err()
}

// runsApplication reports whether a pool has user data, a snapshot, or adopted droplets. The latter may run a container whose settings
// are yet to be restored.
func runsApplication(st *inventory.State, p *inventory.Pool) bool {
	return st.HasAdopted(p.Name) || slices.ContainsFunc(p.Template.Resolve(), func(v inventory.Variant) bool {
		isSnapshot := strings.Trim(v.Image, "0123456789") == ""
		return isSnapshot || v.UserData != "" || v.UserDataSource != ""
	})
}

// checkKeepsRunning rejects a deploy that would revert what it does not mention. A deploy takes the rest from the stored pool, which may
// come from a backup that is older than the droplets.
func (w *Request) checkKeepsRunning(c running.Comparison, given *Deploy) error {
	var field string
	switch {
	case c.Image && given.Image == "":
		field = "image"
	case c.Secrets && len(given.Secrets)+len(w.UnsetSecrets) == 0:
		field = "secrets"
	default:
		return nil
	}
	return api.Invalid(w.Prefix+"template.container."+field, nil, "would be reverted, because "+c.Message()+"; "+c.Fix())
}
