package session

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/api/suggest"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// FailRequest is like Fail, but suggests retrying with the request ID if the request may have been stored.
func (s *Session) FailRequest(requestID string, err error) error {
	f := s.Fail(err)
	isStopped := f.ExitCode() == clierr.ExitInterrupted || f.ExitCode() == clierr.ExitTimeout
	if client.DoubtOf(err) == nil || !isStopped && !client.IsPassing(err) {
		return f
	}
	if client.ReasonOf(f.Err) != api.ReasonOutcomeUnknown { // that message already says so
		f.Err = clierr.Prefix("the request may or may not have been stored: ", f.Err)
		if f.ExitCode() != clierr.ExitInterrupted {
			f.Fix = append(f.Fix, "check `doproxy status`: changes need a quorum (a majority of the store's members)")
		}
	}
	f.Fix = append(f.Fix, "retry safely with --request-id "+requestID)
	return f
}

// FailUncertain is like Fail, but suggests the command checkWith if the request may have succeeded.
func (s *Session) FailUncertain(checkWith string, err error) *clierr.Failure {
	isPassing := client.IsPassing(err) || s.Ctx.Err() != nil
	if client.DoubtOf(err) != nil && isPassing && client.ReasonOf(err) != api.ReasonOutcomeUnknown { // that message already says so
		return s.Fail(err, "the request may have succeeded anyway: check with `"+checkWith+"` before you retry")
	}
	return s.Fail(err)
}

// Fail converts err to a Failure of the current operation and adds suggested fixes.
func (s *Session) Fail(err error, fix ...string) *clierr.Failure {
	f, isFailure := errors.AsType[*clierr.Failure](err)
	if !isFailure {
		f = clierr.From(err)
		f.Err = s.suggestName(err)
		if errors.Is(err, context.Canceled) {
			f.Err, f.Exit = errors.New("interrupted"), clierr.ExitInterrupted
		}
	}
	if f.Op == "" && f.Exit != clierr.ExitUsage { // usage errors need no prefix
		f.Op = s.Op
	}
	f.Fix = append(f.Fix, fix...)
	f.Style = s.ErrStyle
	s.MarkRepeatedLog(f)
	return f
}

// suggestName adds a similar name, or the available names, to a NotFound error for a pool, droplet or node.
func (s *Session) suggestName(err error) error {
	answer := status.Convert(err)
	switch api.ReasonOf(answer) {
	case api.ReasonPoolNotFound, api.ReasonDropletNotFound, api.ReasonNodeNotFound:
	default:
		return err
	}
	var missing []string
	for _, detail := range answer.Details() {
		if d, ok := detail.(*errdetails.ResourceInfo); ok {
			missing = append(missing, d.GetResourceName())
		}
	}
	if len(missing) != 1 {
		return err
	}
	kind, name, known := s.siblingNames(missing[0])
	if len(known) == 0 || slices.Contains(known, name) { // something else is missing, such as a store member
		return err
	}
	// A different number is not a typo: do not suggest web-9 for web-99.
	hint := suggest.Question(name, slices.DeleteFunc(slices.Clone(known), func(k string) bool { return stripDigits(k) == stripDigits(name) }))
	switch {
	case hint != "":
	case len(known) == 1:
		hint = "; available: " + known[0]
	case len(known) <= 5:
		hint = "; available: " + view.List(known)
	default:
		return err
	}
	p := answer.Proto()
	p.Message = fmt.Sprintf("there is no %s %q%s", kind, name, hint)
	return status.FromProto(p).Err()
}

// stripDigits removes the digits from name.
func stripDigits(name string) string {
	return strings.Map(func(r rune) rune {
		if r >= '0' && r <= '9' {
			return -1
		}
		return r
	}, name)
}

// siblingNames returns a resource's kind and ID, and the IDs of all resources of that kind.
func (s *Session) siblingNames(resource string) (kind, name string, known []string) {
	name = api.ID(resource)
	switch { // an error only means that there is no hint
	case strings.Contains(resource, "/droplets/"):
		list, _ := s.Droplets("")
		return "droplet", name, output.Names(list.GetDroplets(), (*doproxyv1.Droplet).GetHostname)
	case strings.HasPrefix(resource, "pools/"):
		pools, _ := s.Pools()
		return "pool", name, output.Names(pools, func(p *doproxyv1.Pool) string { return output.PoolID(p.GetName()) })
	case strings.HasPrefix(resource, "nodes/"):
		nodes, _ := s.Nodes()
		return "node", name, output.Names(nodes, func(n *doproxyv1.Node) string { return output.NodeID(n.GetName()) })
	}
	return "", name, nil
}
