package config

import (
	"slices"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/safeguard"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// poolSource is where a file declares a pool: the lines of its YAML document, and its key there.
type poolSource struct {
	document *problems
	key      string
}

// Sources has the declarations of a file's pools, by name. It tells a written value from a default, which a Pool does not.
type Sources map[string]poolSource

func (s Sources) has(pool, key string) bool {
	source, isKnown := s[pool]
	return isKnown && source.document.has(join(source.key, key))
}

// AllowsEmpty reports whether a new pool may start without droplets: the file sets its min, or is that of the script of 2015.
func (s Sources) AllowsEmpty(pool string) bool {
	source, isKnown := s[pool]
	return s.has(pool, "min") || isKnown && source.document.has("droplet_options")
}

// HasMode reports whether the file sets a pool's autoscaling.mode.
func (s Sources) HasMode(pool string) bool { return s.has(pool, "autoscaling.mode") }

// TurnedOff returns the safeguards of a pool that the file writes with their off value.
func (s Sources) TurnedOff(p *Pool) []string {
	return slices.DeleteFunc(safeguard.OffInPool(&p.Backend), func(field string) bool { return !s.has(p.Name, field) })
}

func (s Sources) turnedOffSettings(settings *inventory.Settings) []string {
	return slices.DeleteFunc(safeguard.OffInSettings(settings), func(field string) bool {
		section, _, _ := strings.Cut(field, ".")
		return !s.has(sectionSource(section), field)
	})
}

// Message returns a pool in the form that the API takes, without the size and the mode that the file does not set.
func (s Sources) Message(p *Pool) *pb.Pool {
	m := api.SpecToProto(p.PoolSpec)
	if p.DesiredSet {
		m.Desired = new(int32(p.Desired))
	}
	if m.Autoscaling != nil && !s.HasMode(p.Name) {
		m.Autoscaling.Mode = pb.AutoscalingMode_AUTOSCALING_MODE_UNSPECIFIED
	}
	return m
}
