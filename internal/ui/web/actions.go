package web

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/internal/ui/view"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
)

// action is a change that the page offers.
type action struct {
	label string // of its button, with the name of what it changes
	// About says what it does to who sees it for the first time.
	About  string
	method string // of the API
	// request returns the request for what it changes. The API refuses one that rests on what has changed since.
	request func(subject) proto.Message
}

// subject is what an action changes, in the cluster as it is now.
type subject struct {
	cluster
	name string // such as "pools/web"; empty is the cluster
	size int32  // that is wanted
	// generation is the one to roll back, or 0 for that of the rollout in progress.
	generation int64
	// target is the generation whose template a rollback restores, or 0 for the last good one.
	target int64
}

// rollout returns the name of the pool's rollout, and the generation that it brings.
func (s subject) rollout() (name string, generation int64) {
	return s.name + "/rollout", cmp.Or(s.generation, s.pool(s.name).GetActiveRollout().GetGeneration())
}

var actions = map[string]action{
	"scale": {
		label:  "Scale %s",
		method: pb.PoolService_ScalePool_FullMethodName,
		request: func(s subject) proto.Message {
			return &pb.ScalePoolRequest{Name: s.name, Target: &pb.ScalePoolRequest_Desired{Desired: s.size}, Etag: s.pool(s.name).GetEtag()}
		},
	},
	"pause": {
		label: "Pause %s",
		About: "Nothing changes at DigitalOcean: no droplets are created or deleted, and reserved IPs do not fail over, even if a load " +
			"balancer fails. Traffic is still served. Requested changes are queued until you resume.",
		method:  pb.ClusterService_Pause_FullMethodName,
		request: func(subject) proto.Message { return &pb.PauseRequest{} },
	},
	"pause-pool": {
		label: "Pause %s",
		About: "The pool's droplets are not created or deleted, even if they fail. Traffic is still served. Requested changes are queued " +
			"until you resume.",
		method:  pb.ClusterService_Pause_FullMethodName,
		request: func(s subject) proto.Message { return &pb.PauseRequest{Pool: s.name} },
	},
	"resume": {
		label:   "Resume %s",
		About:   "Changes that were queued during a pause, or stopped after failures, are applied now.",
		method:  pb.ClusterService_Resume_FullMethodName,
		request: func(s subject) proto.Message { return &pb.ResumeRequest{Pool: s.name} },
	},
	"confirm": {
		label:  "Approve blocked removals in %s",
		About:  "The scale-in guard blocks unrequested removals of serving droplets. This approves only the droplets listed here.",
		method: pb.ClusterService_ConfirmScaleIn_FullMethodName,
		request: func(s subject) proto.Message {
			return &pb.ConfirmScaleInRequest{Pool: s.name, Droplets: s.held(s.name)}
		},
	},
	"drain": {
		label: "Drain %s",
		About: "Its reserved IPs and DNS records move to the other load balancers, and open sessions finish. " +
			"It stays out of service until you undrain it.",
		method:  pb.NodeService_DrainNode_FullMethodName,
		request: func(s subject) proto.Message { return &pb.DrainNodeRequest{Name: s.name, NoWait: true} },
	},
	"undrain": {
		label:   "Undrain %s",
		About:   "It receives reserved IPs and DNS records again after a stabilization period.",
		method:  pb.NodeService_UndrainNode_FullMethodName,
		request: func(s subject) proto.Message { return &pb.UndrainNodeRequest{Name: s.name} },
	},
	"pause-rollout": {
		label:  "Pause the rollout of %s",
		About:  "No more droplets are updated until you resume the rollout. Scaling and self-healing continue.",
		method: pb.RolloutService_PauseRollout_FullMethodName,
		request: func(s subject) proto.Message {
			name, generation := s.rollout()
			return &pb.PauseRolloutRequest{Name: name, Generation: generation}
		},
	},
	"resume-rollout": {
		label:  "Resume the rollout of %s",
		About:  "The remaining droplets are updated to the new template.",
		method: pb.RolloutService_ResumeRollout_FullMethodName,
		request: func(s subject) proto.Message {
			name, generation := s.rollout()
			return &pb.ResumeRolloutRequest{Name: name, Generation: generation}
		},
	},
	"promote": {
		label:  "Promote the canary of %s",
		About:  "The new template is rolled out to the remaining droplets, regardless of the canary's metrics.",
		method: pb.RolloutService_PromoteRollout_FullMethodName,
		request: func(s subject) proto.Message {
			name, generation := s.rollout()
			return &pb.PromoteRolloutRequest{Name: name, Generation: generation}
		},
	},
	"undo": {
		label:  "Roll back %s",
		About:  "The pool returns to an earlier template. Revert your pool file too, or applying it deploys the current one again.",
		method: pb.RolloutService_UndoRollout_FullMethodName,
		request: func(s subject) proto.Message {
			name, generation := s.rollout()
			return &pb.UndoRolloutRequest{Name: name, Generation: generation, ToGeneration: s.target}
		},
	},
}

// actionHead is the head of a column of buttons.
const actionHead = "Action"

// offer is a link, such as one to the preview of an action.
type offer struct{ Path, Label string }

// offers returns those of the actions that the caller may take with a resource; no name is the cluster.
func (c cluster) offers(name string, names ...string) (all []offer) {
	for _, id := range names {
		if c.may(id, name) {
			all = append(all, offer{"change/" + id + "?name=" + name, actions[id].title(name)})
		}
	}
	return all
}

// may says whether the API would take a request of the caller's. It decides anew when it gets one.
func (c cluster) may(id, name string) bool {
	a, caller := actions[id], c.caller()
	return caller.CheckMethod(a.method) == nil && caller.CheckRequest(a.method, a.request(subject{cluster: c, name: name})) == nil
}

func (c cluster) caller() auth.Identity {
	return auth.Identity{Name: c.Me.GetName(), Role: auth.RoleFromProto(c.Me.GetRole()), Pools: view.IDs(c.Me.GetPools())}
}
