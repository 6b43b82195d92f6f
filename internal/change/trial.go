package change

import (
	"slices"
	"strings"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// immediateOptions are the backend options that no trial stages or rolls back.
var immediateOptions = schema.WithTrait[inventory.Backend]("immediate")

func isImmediate(option string) bool {
	for _, f := range immediateOptions {
		if f.Name == option {
			return true
		}
	}
	return false
}

// IsStagedField reports whether a path in a pool, such as "backend.timeout" or "*", covers an option that one node tries first.
func IsStagedField(path string) bool {
	rest, isInBackend := strings.CutPrefix(path, "backend.")
	if !isInBackend {
		return path == "backend" || path == "*"
	}
	if end := strings.IndexAny(rest, ".["); end >= 0 {
		rest = rest[:end]
	}
	return !isImmediate(rest)
}

// ChangesStagedField reports whether a call has changed an option that one node tries first.
func ChangesStagedField(res *pb.PoolChange) bool {
	return slices.ContainsFunc(res.GetChanges(), func(c *pb.FieldChange) bool { return IsStagedField(c.GetField()) })
}

// immediatePart returns a backend without its staged options.
func immediatePart(b *pb.Backend) *pb.Backend {
	part := new(pb.Backend)
	for field, value := range b.ProtoReflect().Range {
		if isImmediate(field.TextName()) {
			part.ProtoReflect().Set(field, value)
		}
	}
	return part
}
