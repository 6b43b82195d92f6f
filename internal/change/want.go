package change

import (
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/hexid"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Want has the values that a change has stored, so that it notices when another one replaces them. Unset fields are not compared.
// The strings are digests of messages without secrets.
type Want struct {
	Template string `json:"template,omitempty"`
	Backend  string `json:"backend,omitempty"`
	Members  string `json:"members,omitempty"`
	Section  string `json:"section,omitempty"`
	// Immediate replaces Backend for a change that asks for no staged option, and covers only the others.
	Immediate string `json:"immediate,omitempty"`
	// AtLeast and AtMost bound the desired size, unless the autoscaler sets it.
	AtLeast int32  `json:"at_least,omitempty"`
	AtMost  *int32 `json:"at_most,omitempty"`
}

func digest(m proto.Message) string {
	data, _ := proto.MarshalOptions{Deterministic: true}.Marshal(m) // the API sends these messages, so they are valid
	return hexid.ShortSum(data, 8)
}

func differs(want string, m proto.Message) bool { return want != "" && want != digest(m) }

// overriddenField returns a field of a pool that another change has replaced, or "".
func (w Want) overriddenField(now *pb.Pool) string {
	switch {
	case differs(w.Template, now.GetTemplate()):
		return "template"
	case differs(w.Backend, now.GetBackend()), differs(w.Immediate, immediatePart(now.GetBackend())):
		return "backend"
	case differs(w.Members, now.GetMembers()):
		return "members"
	case api.SpecFromProto(now).Autoscaling.ChangesSize() && now.GetDesiredBy() != inventory.DesiredByRequest:
		return ""
	case now.GetDesired() < w.AtLeast, w.AtMost != nil && now.GetDesired() > *w.AtMost:
		return "desired"
	}
	return ""
}

// PoolOverridden returns the error of a change whose value for a pool's field was replaced.
func PoolOverridden(pool, field string) *api.Error {
	e := overridden("the value of "+field, field)
	e.Metadata["pool"] = pool
	return e
}

func overridden(what, field string) *api.Error {
	const fix = "`doproxy events` shows who made it; run this command again to override it"
	return &api.Error{Code: codes.Aborted, Reason: api.ReasonOverridden, Metadata: map[string]string{"field": field, "fix": fix},
		Message: "another change replaced " + what + " while this command was waiting"}
}

// ForScale returns the steps of a request for a size. A later change that goes further in the same direction includes the request, as
// when two jobs each add a droplet.
func ForScale(pool string, previous, desired int32, before *Baseline) []Step {
	want := Want{AtLeast: desired}
	if desired < previous {
		want = Want{AtMost: &desired}
	}
	return []Step{{Kind: Size, Pool: pool, Want: want, Before: before}}
}

// The sections of the settings that take time.
const (
	firewalls     = "firewalls"
	loadBalancers = "load_balancers"
	Ingress       = "ingress"
)

// ForSettings returns a step for each requested section, whether or not it changed. stored are the resulting settings.
func ForSettings(requested, stored *pb.Settings) (steps []Step) {
	own := func(name string) Step {
		return Step{Kind: Settings, Subject: name, Want: Want{Section: digest(sectionOf(stored, name))}}
	}
	if requested.GetFirewalls().GetManaged() {
		steps = append(steps, Step{Kind: Settings, Subject: firewalls})
	}
	if requested.GetLoadBalancers() != nil { // before ingress, because an address may need one of the new nodes
		steps = append(steps, own(loadBalancers))
	}
	if requested.GetIngress() != nil {
		steps = append(steps, own(Ingress))
	}
	return steps
}

func sectionOf(settings *pb.Settings, name string) proto.Message {
	if name == loadBalancers {
		return settings.GetLoadBalancers()
	}
	return settings.GetIngress()
}

// Cluster reads the current state, without secrets.
type Cluster interface {
	// Pool returns the pool with an ID, as GetPool does.
	Pool(id string) (*pb.Pool, error)
	Settings() (*pb.Settings, error)
}

// Conclude returns the steps to insert after one whose wait is over, or an error if another change has replaced what it waited for.
func (s Step) Conclude(c Cluster) ([]Step, error) {
	switch {
	case s.Kind == Size, s.Kind == Apply:
		return s.concludePool(c)
	case s.Kind == Linked:
		linked, err := c.Pool(s.Subject)
		return s.forLinked(linked.GetActiveRollout()), err
	case s.Want.Section != "":
		now, err := c.Settings()
		if err == nil && differs(s.Want.Section, sectionOf(now, s.Subject)) {
			return nil, overridden(s.Subject, s.Subject)
		}
		return nil, err
	}
	return nil, nil
}

func (s Step) concludePool(c Cluster) ([]Step, error) {
	now, err := c.Pool(s.Pool)
	if err != nil {
		return nil, err
	}
	if field := s.Want.overriddenField(now); field != "" {
		return nil, PoolOverridden(s.Pool, field)
	}
	if s.Again == nil || now.GetActiveRollout() == nil {
		return nil, nil
	}
	return s.Again.steps(now), nil
}
