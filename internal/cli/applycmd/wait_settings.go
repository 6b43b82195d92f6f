package applycmd

import (
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
)

// awaitFile waits until the cluster serves the pools and the settings of a file, whether or not this run changed them.
func awaitFile(s *session.Session, done applyResult, opts *applyOptions) error {
	verb := s.Op
	if err := awaitApplied(s, done); err != nil || opts.poolsOnly {
		return err
	}
	s.Op = verb
	if err := opts.guard.verify(s, done); err != nil {
		return err
	}
	if err := opts.origin.takeOver.applySettings(s, &done); err != nil {
		return err
	}
	if done.requested.GetFirewalls().GetManaged() {
		if err := awaitSettings(s, "firewalls"); err != nil {
			return err
		}
	}
	if done.requested.GetLoadBalancers() != nil { // first, because an address may need one of the new nodes
		if err := awaitOwnSettings(s, done, "load_balancers"); err != nil {
			return err
		}
	}
	if err := opts.origin.takeOver.moveAddresses(s); err != nil {
		return err
	}
	if done.requested.GetIngress() != nil {
		if err := awaitOwnSettings(s, done, "ingress"); err != nil {
			return err
		}
	}
	if err := awaitWithdrawal(s, opts.origin.withdrawn); err != nil {
		return err
	}
	return opts.origin.takeOver.finish(s)
}

// awaitOwnSettings is awaitSettings, but fails if another change has replaced the section meanwhile.
func awaitOwnSettings(s *session.Session, done applyResult, section string) error {
	if err := awaitSettings(s, section); err != nil {
		return err
	}
	now, err := s.Status(0)
	if err != nil {
		return progress.WaitError(s, err, progress.StatusHint)
	}
	stored, applied := now.GetSettings().ProtoReflect(), done.settings.GetSettings().ProtoReflect()
	if field := stored.Descriptor().Fields().ByTextName(section); stored.Get(field).Equal(applied.Get(field)) {
		return nil
	}
	cause := &api.Error{Code: codes.Aborted, Reason: api.ReasonOverridden, Metadata: map[string]string{"field": section},
		Message: "another change replaced " + section + " while this command was waiting"}
	return s.Fail(cause.GRPCStatus().Err(), "`doproxy events` shows who made it; run this command again to override it")
}

// awaitSettings waits until a section of the settings is in effect.
func awaitSettings(s *session.Session, section string) error {
	_, err := progress.Follow(s, api.SettingsName+"."+section, nil, progress.StatusHint)
	if code := status.Code(err); code == codes.Unimplemented || code == codes.InvalidArgument { // an older node has no such operation
		s.Noticef("this node's version cannot report whether %s is in effect: check `doproxy status`", section)
		return nil
	}
	return err
}
