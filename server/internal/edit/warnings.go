package edit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// IgnoredETag is the warning for a stale etag inside a pool or the settings of an Apply.
const IgnoredETag = "the object's etag is stale, and Apply ignores it: for a conditional change, set the etag of the request"

// withoutIgnored returns the request to carry out, and warnings of the input that has no effect.
func withoutIgnored(req *pb.ApplyRequest) (*pb.ApplyRequest, []*pb.PoolWarning) {
	if req.GetDeploy() {
		fields := ignoredByDeploy("", req.GetPool().ProtoReflect())
		if len(fields) == 0 {
			return req, nil
		}
		message := "a deploy ignores " + strings.Join(fields, ", ") + ": use UpdatePool, or apply the whole pool"
		if slices.Contains(fields, "template.container.digest") {
			message += "; to choose a digest, append @sha256:… to the image instead"
		}
		return req, []*pb.PoolWarning{{Field: fields[0], Message: message}}
	}

	// A pool with a digest was read from a cluster, which derived its backend.port from the container's port.
	c, port := req.GetPool().GetTemplate().GetContainer(), req.GetPool().GetBackend().GetPort()
	hasDerivedPort := c.GetDigest() != "" && port != 0
	hasOtherPort := c.GetPort() != 0 && c.GetPort() != port
	if !hasDerivedPort || !hasOtherPort {
		return req, nil
	}
	req = proto.CloneOf(req)
	req.GetPool().Backend.Port = c.GetPort()
	message := fmt.Sprintf("%d is ignored, because backend.port follows template.container.port, which is %d", port, c.GetPort())
	return req, []*pb.PoolWarning{{Field: "backend.port", Message: message}}
}

// ignoredByDeploy returns the sorted paths of the fields that are set in a pool, and that a deploy does not read.
func ignoredByDeploy(prefix string, m protoreflect.Message) (paths []string) {
	for field, value := range m.Range {
		switch path := prefix + field.TextName(); path {
		case "name", "template.container.image", "template.container.port", "template.container.registry", "template.container.secrets":
		case "template", "template.container":
			paths = append(paths, ignoredByDeploy(path+".", value.Message())...)
		default:
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths
}

// warnings returns what a resolved request ignores or deletes implicitly. p is nil for a new pool.
func (w *PoolRequest) warnings(meta *inventory.Meta, p *inventory.Pool) []*pb.PoolWarning {
	all := slices.Clone(w.ignored)
	if p == nil {
		return all
	}
	if w.ignoredETag != "" && w.ignoredETag != api.PoolETag(meta, p) {
		all = append(all, &pb.PoolWarning{Field: "etag", Message: IgnoredETag})
	}
	if names := w.deletedSecrets(p); len(names) > 0 {
		all = append(all, &pb.PoolWarning{
			Field: "template.container.secrets", Message: "this change deletes the secrets " + strings.Join(names, ", "),
		})
	}
	return all
}

// deletedSecrets returns the secrets that a resolved request deletes, except those that it names itself.
func (w *PoolRequest) deletedSecrets(p *inventory.Pool) []string {
	if p.Template.Container == nil {
		return nil
	}
	if source := p.Template.Source(); source != "" && source == w.Spec.Template.Source() { // the warning is the source's
		return nil
	}
	kept := cmp.Or(w.Spec.Template.Container, new(inventory.Container)).Secrets
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p.Template.Container.Secrets)), func(name string) bool {
		_, isKept := kept[name]
		return isKept || slices.Contains(w.UnsetSecrets, name)
	})
}
