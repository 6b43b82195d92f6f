package session

import (
	"context"
	"slices"
	"strconv"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/doproxy/doproxy/api"
)

// warnOfExposures prints, once each, the warnings of any call that makes protected URLs public.
func (s *Session) warnOfExposures(ctx context.Context, method string, request, answer any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker,
	options ...grpc.CallOption) error {
	var header metadata.MD
	err := invoke(ctx, method, request, answer, cc, append(slices.Clip(options), grpc.Header(&header))...)
	for _, text := range header.Get(api.ExposureHeader) {
		if unquoted, err := strconv.Unquote(text); err == nil {
			text = unquoted
		}
		if _, isKnown := s.exposures.LoadOrStore(text, nil); !isKnown {
			s.Warnf("%s", text)
		}
	}
	return err
}

// ConfirmExposure previews a change in a terminal, and prompts if it makes protected URLs public. Elsewhere the change itself warns.
func (s *Session) ConfirmExposure(dryRun func() error) error {
	if !s.CanAsk() {
		return nil
	}
	if err := dryRun(); err != nil {
		return err
	}
	for _, isConfirmed := range s.exposures.Range {
		if isConfirmed == nil {
			return s.Confirm("Remove this protection?", "add --yes")
		}
	}
	return nil
}

// AcceptExposures records that the user has confirmed a prompt below the warnings printed so far, so ConfirmExposure does not ask again.
func (s *Session) AcceptExposures() {
	for text := range s.exposures.Range {
		s.exposures.Store(text, true)
	}
}
