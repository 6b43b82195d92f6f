package releaser

import (
	"cmp"
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// The rules in this file are for requests whose image is not in their pool: it is beside it, in another pool, or already stored.

// NamesImage reports whether a request has an image beside its pool, or names a pool that supplies one.
func NamesImage(req *pb.ApplyRequest) bool { return req.GetImage() != "" || req.GetImageFrom() != "" }

// checkImageRequest validates the image and image_from of a request for a pool.
func checkImageRequest(v *api.Violations, req *pb.ApplyRequest, prefix string) {
	if !NamesImage(req) {
		return
	}
	field := prefix + "image"
	value := req.GetImage()
	if req.GetImageFrom() != "" {
		field = prefix + "image_from"
		value = req.GetImageFrom()
	}
	fix := cmp.Or(misplacedImage(req), malformedImage(req))
	v.Check(fix == "", field, value, fix)
}

// misplacedImage returns why a request cannot take the image that it names, or "".
func misplacedImage(req *pb.ApplyRequest) string {
	c := req.GetPool().GetTemplate().GetContainer()
	switch {
	case req.GetImage() != "" && req.GetImageFrom() != "":
		return "conflicts with image: set only one"
	case req.GetFromBackup():
		return "does not apply to a backup: remove it, and deploy after the restore"
	case req.GetDeploy() && req.GetImage() != "":
		return "does not apply to a deploy: set template.container.image instead"
	case req.GetDeploy() && c.GetImage() != "":
		return "conflicts with template.container.image: set only one"
	case req.GetDeploy():
		return ""
	case c == nil:
		return "needs a pool with a container: add template.container to the file, or name another pool"
	case c.GetFrom() != "":
		return fmt.Sprintf("is for a pool that takes its release from pool %s: set the image of that pool instead", api.Quote(c.GetFrom()))
	}
	return ""
}

// malformedImage returns what is wrong with the name of a request's image or its source, or "".
func malformedImage(req *pb.ApplyRequest) string {
	if req.GetImageFrom() == "" {
		return inventory.CheckContainerImage(req.GetImage())
	}
	if _, err := api.ParsePool("image_from", req.GetImageFrom()); err != nil || req.GetImageFrom() == req.GetPool().GetName() {
		return "must name another pool, such as pools/staging"
	}
	return ""
}

// poolToValidate returns the pool of a request that is no deploy. Only a backup must have an image.
func poolToValidate(req *pb.ApplyRequest) *pb.Pool {
	if req.GetFromBackup() {
		return req.GetPool()
	}
	return withAnyImage(req.GetPool())
}

// withAnyImage returns a pool that is valid if m lacks nothing but its container's image. Resolve validates it again with the real one.
func withAnyImage(m *pb.Pool) *pb.Pool {
	c := m.GetTemplate().GetContainer()
	if c == nil || c.GetImage() != "" || c.GetFrom() != "" {
		return m
	}
	m = proto.CloneOf(m)
	m.Template.Container.Image = "any"
	return m
}

// takeImage puts the image that Image or ImageFrom names into Deploy or Spec.
func (w *Request) takeImage(ctx context.Context, st *inventory.State) error {
	if w.ImageFrom != "" {
		source, err := w.promotedContainer(ctx, st)
		if err != nil {
			return err
		}
		w.Image = source.Image
		w.promotedDigest = source.Digest
	}

	switch {
	case w.Image == "":
	case w.Deploy != nil:
		deploy := *w.Deploy
		deploy.Image = w.Image
		w.Deploy = &deploy
	default:
		w.fileImage = w.image()
		w.setImage(w.Image)
	}
	return nil
}

// keepOmittedImage gives a file without an image the one of p, which is nil for a new pool.
func (w *Request) keepOmittedImage(p *inventory.Pool) error {
	if c := w.Spec.Template.Container; c == nil || c.Image != "" {
		return nil
	}
	stored := containerOf(p)
	if stored.Image == "" {
		return api.Invalid(w.Prefix+"template.container.image", nil,
			"is missing, and the pool has none yet: set one such as nginx:1.27, or pass --image "+w.Spec.Name+"=IMAGE")
	}
	w.setImage(stored.Image)
	w.Spec.Template.Container.AppliedImage = stored.AppliedImage
	return nil
}

// setImage gives Spec a copy of its container with another image.
func (w *Request) setImage(image string) {
	c := *w.Spec.Template.Container
	c.Image = image
	c.Registry = c.NormalRegistry()
	w.Spec.Template.Container = &c
}

// CheckAmong applies the rules that need the result of the whole apply. next is the request's pool, and one of planned.
func (w *Request) CheckAmong(st *inventory.State, next *inventory.Pool, planned []*inventory.Pool, changes []*pb.ApplyResponse) error {
	for _, source := range planned {
		if source.Name == w.ImageFrom && containerOf(source).Digest != containerOf(next).Digest {
			return api.Invalid(w.Prefix+"image_from", api.PoolName(source.Name),
				"gets another image in the same apply, which has not served yet: promote it with a second command")
		}
	}
	if !w.IsFile || w.IsFileWithImage() { // a deploy may retry any image
		return nil
	}
	return checkReturn(st, next, changes)
}
