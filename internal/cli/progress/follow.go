package cli

import (
	"crypto/rand"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/doproxy/doproxy/client"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"

	"github.com/doproxy/doproxy/api"
)

// seeWork is what else shows how work comes along.
const seeWork = "check progress with `doproxy status` or `doproxy watch`"

// newRequestID is a random one, for requests that must count once.
func newRequestID() string { return rand.Text() }

// follow shows how work that is on record comes along until it has ended, and returns how it did: also with an error, unless nothing was
// seen of it. name is that of its operation without "operations/", older how nodes are asked that know no operations, nil if
// they cannot be, fix how to follow on.
func (s *session) follow(name string, older follower, fix ...string) (*doproxyv1.Operation, error) {
	return s.followWith(s.WatchOperation, name, older, fix...)
}

// followWith is follow with another source of progress than WatchOperation.
func (s *session) followWith(watch follower, name string, older follower, fix ...string) (last *doproxyv1.Operation, err error) {
	d := s.display()
	defer d.close()
	e := asked
	e.Notify = d.lost
	req := &doproxyv1.WatchOperationRequest{Name: api.OperationName(name)}
	seen := func(m *doproxyv1.Operation) (over bool) {
		if last = m; m.GetMessage() != "" {
			d.show(operationView{cleaned(m)})
		}
		return m.GetState() == doproxyv1.Operation_STATE_SUCCEEDED
	}
	err = client.Follow(s.ctx, s.Client, e, watch, req, seen)
	if status.Code(err) == codes.Unimplemented && older != nil {
		err = client.Follow(s.ctx, s.Client, e, older, req, seen)
	}
	d.close()
	if err != nil {
		return last, s.withLastReason(s.onRecord(err, fix...), last)
	}
	return last, nil
}

// withLastReason adds what delayed an operation to the error of --timeout, since progress may be hidden. last may be nil.
func (s *session) withLastReason(err error, last *doproxyv1.Operation) error {
	f := s.fail(err)
	if last == nil || f.exit() != ExitTimeout || client.ReasonOf(f.Err) != "" {
		return f
	}
	v := operationView{cleaned(last)}
	reason := v.reason()
	if r := last.GetRollout().GetRollout(); reason == "" && r != nil {
		reason = api.RolloutText(cleaned(r))
	}
	for _, why := range []string{reason, v.failingCheck(s.opts.Now(), 0)} {
		if why != "" {
			f.Err = fmt.Errorf("%w; %s", f.Err, why)
		}
	}
	return f
}

// asked is the effort for a request whose work is followed apart, and which counts once.
var asked = client.Retry{Repeat: true, Persist: true}

// first returns the first answer of a method that could follow what it does.
func first[Req, Res any](s *session, e client.Retry, open client.Opener[Req, Res], req *Req) (answer *Res, err error) {
	m := proto.Clone(any(req).(proto.Message))
	if field := m.ProtoReflect().Descriptor().Fields().ByName("no_wait"); field != nil {
		m.ProtoReflect().Set(field, protoreflect.ValueOfBool(true))
	}
	d := s.display()
	defer d.close()
	e.Notify = d.lost
	err = client.Follow(s.ctx, s.Client, e, open, any(m).(*Req), func(m *Res) bool {
		answer = m
		return true
	})
	return answer, err
}

// onRecord makes the end of following work that is on record already into an
// error that says so.
func (s *session) onRecord(err error, fix ...string) error {
	f := s.fail(err)
	switch {
	case f.exit() == ExitInterrupted || f.exit() == ExitTimeout && client.ReasonOf(f.Err) == "":
		f.Err = &wrapped{"stopped waiting, but the operation continues: ", f.Err}
	case client.IsPassing(err):
		f.Err = &wrapped{"lost the connection, but the operation continues: ", unclaimed(f.Err)}
	case status.Code(err) == codes.Unimplemented:
		f.Err = &wrapped{"the operation continues, but its progress is unavailable: ", f.Err}
	default:
		return f
	}
	f.Fix = append(f.Fix, fix...)
	return f
}

// inDoubt makes the error of a request with an id into one that says so if it may be on record all the same.
func (s *session) inDoubt(requestID string, err error) error {
	f := s.fail(err)
	isStopped := f.exit() == ExitInterrupted || f.exit() == ExitTimeout
	if client.DoubtOf(err) == nil || !isStopped && !client.IsPassing(err) {
		return f
	}
	if client.ReasonOf(f.Err) != api.ReasonOutcomeUnknown { // which says it itself
		f.Err = &wrapped{"the request may or may not have been stored: ", f.Err}
		if f.exit() != ExitInterrupted {
			f.Fix = append(f.Fix, "check `doproxy status`: changes need a quorum (a majority of the store's members)")
		}
	}
	f.Fix = append(f.Fix, "retry safely with --request-id "+requestID)
	return f
}

// unclaimed is an answer without its claim that nothing was changed, which is
// about the last attempt only. Older servers do not send their words apart.
func unclaimed(err error) error {
	problem := (&Failure{Err: err}).metadata()[api.MetadataProblem]
	if problem == "" {
		return err
	}
	p := status.Convert(err).Proto()
	p.Message = problem
	return status.FromProto(p).Err()
}
