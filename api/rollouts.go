package api

import (
	"fmt"
	"strings"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// RolloutName returns the resource name of a pool's rollout: "pools/web/rollout".
func RolloutName(pool string) string { return PoolName(pool) + "/rollout" }

// GenerationName returns the resource name of a pool's generation: "pools/web/generations/3".
func GenerationName(pool string, number int64) string {
	return fmt.Sprintf("%s/generations/%d", PoolName(pool), number)
}

// ParseRollout returns the pool of "pools/{pool}/rollout", which stands in the request's field.
func ParseRollout(field, name string) (string, error) {
	pool, ok := strings.CutSuffix(name, "/rollout")
	if !ok {
		return "", Invalid(field, name, `must be a resource name such as "pools/web/rollout"`)
	}
	return ParsePool(field, pool)
}

// RolloutToProto is the record of a rollout. begun is its generation, or nil if that is not on record. The caller adds what
// follows from the pool's droplets.
func RolloutToProto(r *inventory.Rollout, begun *inventory.Generation) *pb.Rollout {
	m := shown[pb.Rollout](r)
	m.Name = RolloutName(r.Pool)
	if begun != nil {
		m.Trigger = string(begun.Trigger)
		m.Identity, _ = causeToProto(begun.Cause)
	}
	return m
}

// GenerationToProto is the record of a generation. The caller adds what follows from other records.
func GenerationToProto(g *inventory.Generation) *pb.Generation {
	m := shown[pb.Generation](g)
	m.Name = GenerationName(g.Pool, g.Number)
	m.Identity, m.RequestId = causeToProto(g.Cause)
	return m
}

func causeToProto(c *inventory.Cause) (identity, requestID string) {
	if c == nil {
		return "", ""
	}
	return c.Identity, c.RequestID
}

// TemplateToProto is a template with its user data, or without secrets with hashes in place of that.
func TemplateToProto(meta *inventory.Meta, t inventory.Template, secrets bool) *pb.Template {
	if !secrets {
		t = hashedTemplate(meta, t)
	}
	return templateToProto(&t)
}

// TemplateChanges are the fields in which two templates differ, with hashes in place of user data.
func TemplateChanges(meta *inventory.Meta, before, after inventory.Template) []*pb.FieldChange {
	return changes(hashedTemplate(meta, before), hashedTemplate(meta, after))
}
