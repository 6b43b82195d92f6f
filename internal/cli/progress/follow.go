package progress

import (
	"cmp"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// StatusHint suggests other ways to check progress.
const StatusHint = "check progress with `doproxy status` or `doproxy events -f`"

// Follow shows an operation's progress until it ends, and returns its last known state, even with an error. name omits "operations/".
// fix says how to resume waiting.
func Follow(s *session.Session, name string, fix ...string) (*doproxyv1.Operation, error) {
	return followSource(s, s.WatchOperation, name, fix...)
}

// followSource is like Follow with a source other than WatchOperation.
func followSource(s *session.Session, watch source, name string, fix ...string) (last *doproxyv1.Operation, err error) {
	d := NewDisplay(s)
	defer d.Close()
	e := Idempotent
	e.Notify = d.ShowRetry
	req := &doproxyv1.WatchOperationRequest{Name: api.OperationName(name)}
	hasShownLog := map[string]bool{} // by pool
	frames := newFrames(d)
	seen := func(m *doproxyv1.Operation) (over bool) {
		if m.GetError() != "" && m.GetTitle() == "" { // it has only the outcome, and the error follows
			return false
		}
		last, over = m, m.GetState() == doproxyv1.Operation_STATE_SUCCEEDED
		if f := earlyFailure(m); f != nil && !hasShownLog[m.GetTarget()] {
			hasShownLog[m.GetTarget()] = true
			d.ShowLog(api.ID(m.GetTarget())+": "+f.GetMessage(), f.GetLog())
		}
		if m.GetMessage() != "" {
			frames.show(output.Sanitized(m))
		} else if over {
			d.erase()
		}
		return over
	}
	err = client.Follow(s.Ctx, s.Client, e, watch, req, seen)
	frames.end(last, endingOf(s, last, err))
	d.Close()
	if err != nil {
		return last, withLastReason(s, WaitError(s, err, fix...), last)
	}
	warnOfKilledWorkers(s, last.GetProgress())
	return last, nil
}

// earlyFailure returns the crash of a droplet that an operation still waits for, or nil. An operation that ends has it in its error.
func earlyFailure(m *doproxyv1.Operation) *doproxyv1.StartFailure {
	f := cmp.Or(m.GetRollout().GetRollout().GetStartFailure(), m.GetProgress().GetPool().GetStartFailure())
	if m.GetState() != doproxyv1.Operation_STATE_RUNNING || !f.GetRetrying() || len(f.GetLog()) == 0 {
		return nil
	}
	return f
}

// withLastReason adds what delayed an operation to the error of --timeout, since progress may be hidden. last may be nil.
func withLastReason(s *session.Session, err error, last *doproxyv1.Operation) error {
	f := s.Fail(err)
	if last == nil || f.ExitCode() != clierr.ExitTimeout || client.ReasonOf(f.Err) != "" {
		return f
	}
	v := render.OperationView{Operation: output.Sanitized(last)}
	reason := v.Reason()
	if r := last.GetRollout().GetRollout(); reason == "" && r != nil {
		reason = api.RolloutText(output.Sanitized(r))
	}
	for _, why := range []string{reason, v.Waiting(s.Options.Now()), v.FailingCheck(s.Options.Now(), 0)} {
		if why != "" {
			f.Err = fmt.Errorf("%w; %s", f.Err, why)
		}
	}
	return f
}

// Idempotent is the retry policy for requests that are safe to repeat.
var Idempotent = client.Retry{Repeat: true, Persist: true}

// FirstResponse calls a streaming method with no_wait set and returns its first response.
func FirstResponse[Req, Res any](s *session.Session, e client.Retry, open client.Opener[Req, Res], req *Req) (answer *Res, err error) {
	m := proto.Clone(any(req).(proto.Message))
	if field := m.ProtoReflect().Descriptor().Fields().ByName("no_wait"); field != nil {
		m.ProtoReflect().Set(field, protoreflect.ValueOfBool(true))
	}
	d := NewDisplay(s)
	defer d.Close()
	e.Notify = d.ShowRetry
	err = client.Follow(s.Ctx, s.Client, e, open, any(m).(*Req), func(m *Res) bool {
		answer = m
		return true
	})
	return answer, err
}

// WaitError converts an error from waiting into a failure that says whether the operation continues.
func WaitError(s *session.Session, err error, fix ...string) error {
	f := s.Fail(err)
	switch {
	case f.ExitCode() == clierr.ExitInterrupted || f.ExitCode() == clierr.ExitTimeout && client.ReasonOf(f.Err) == "":
		f.Err = clierr.Prefix("stopped waiting, but the operation continues: ", f.Err)
	case client.IsPassing(err):
		f.Err = clierr.Prefix("lost the connection, but the operation continues: ", withoutUnchangedClaim(f.Err))
	case status.Code(err) == codes.Unimplemented:
		f.Err = clierr.Prefix("the operation continues, but its progress is unavailable: ", f.Err)
	default:
		return f
	}
	f.Fix = append(f.Fix, fix...)
	return f
}

// withoutUnchangedClaim removes the claim that nothing was changed, which only applies to the last attempt. An error without the
// metadata for this is returned as it is.
func withoutUnchangedClaim(err error) error {
	problem := (&clierr.Failure{Err: err}).Metadata()[api.MetadataProblem]
	if problem == "" {
		return err
	}
	p := status.Convert(err).Proto()
	p.Message = problem
	return status.FromProto(p).Err()
}
