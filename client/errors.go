package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory/secret"
)

// Error is why a call failed or, with the code InvalidArgument, why there is no client. Package status knows it as what the server
// answered.
type Error struct {
	// Advice is what a person can do, a line each, beside what the server advises: Fix has both.
	Advice []string
	// Doubt is an error after which the request may have been put on record all the same, such as a lost answer. It is nil when it
	// is certain that nothing was, or when the server's own answer says what became of the request.
	Doubt error

	status *status.Status
	cause  error
	prefix string
}

// Error says what is wrong, without the words of gRPC.
func (e *Error) Error() string { return e.prefix + e.status.Message() }

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.cause }

// GRPCStatus returns the server's answer, with all of its details, or what stands for one.
func (e *Error) GRPCStatus() *status.Status { return e.status }

// Code returns the code of the answer.
func (e *Error) Code() codes.Code { return e.status.Code() }

// Reason returns one of the constants api.Reason…; empty if no server gave one.
func (e *Error) Reason() string { return api.ReasonOf(e.status) }

// Fields returns what is wrong with the fields of the request, by their names.
func (e *Error) Fields() map[string]string {
	fields := map[string]string{}
	for _, detail := range e.status.Details() {
		if request, ok := detail.(*errdetails.BadRequest); ok {
			for _, v := range request.GetFieldViolations() {
				fields[v.GetField()] = v.GetDescription()
			}
		}
	}
	return fields
}

// Fix returns all that a person can do about the error, a line each.
func (e *Error) Fix() []string { return append(slices.Clone(e.Advice), ServerAdvice(e.status)...) }

// ReasonOf returns the reason of an error of a call, one of the constants api.Reason…; empty if it has none.
func ReasonOf(err error) string { return api.ReasonOf(status.Convert(err)) }

// DoubtOf returns the Doubt of an error of a call.
func DoubtOf(err error) error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Doubt
	}
	return nil
}

// ServerAdvice returns what the server advises in the details of its answer, beside what is wrong with fields.
func ServerAdvice(answer *status.Status) (lines []string) {
	for _, detail := range answer.Details() {
		switch d := detail.(type) {
		case *errdetails.ErrorInfo:
			for fix := range strings.Lines(d.GetMetadata()["fix"]) {
				lines = append(lines, strings.TrimSpace(fix))
			}
		case *errdetails.RetryInfo:
			if wait := d.GetRetryDelay().AsDuration(); wait > 0 {
				lines = append(lines, "try again in "+wait.Round(time.Millisecond).String())
			}
		}
	}
	return lines
}

// invalid makes an error of how a client is to be opened.
func invalid(format string, args ...any) *Error {
	err := fmt.Errorf(format, args...)
	return &Error{status: status.New(codes.InvalidArgument, err.Error()), cause: err}
}

// explain makes the end of a Try into an Error, with advice where the cause is known here. Errors that are no answers stay as they are.
func (c *Client) explain(err error, srv *server, doubt error) error {
	if e, ok := err.(*Error); ok { //nolint:errorlint // of a call within an attempt
		if e.Doubt == nil {
			e.Doubt = doubt
		}
		return e
	}
	e := &Error{Doubt: doubt, cause: err}
	switch answer, hasStatus := err.(interface{ GRPCStatus() *status.Status }); { // what wraps an answer says more
	case hasStatus:
		e.status = answer.GRPCStatus()
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		e.status = status.FromContextError(err)
		return e
	default:
		return err
	}
	if nobody, ok := errors.AsType[*unreachable](err); ok {
		e.Advice = nobody.advice()
		if len(c.servers) > 1 {
			e.prefix = fmt.Sprintf("none of the %d servers responded; last error: ", len(c.servers))
		}
		return e
	}
	if isOfOtherVersion(err) {
		e.Advice, e.status = explainVersion(err)
	}
	c.explainDenied(e, srv)
	return e
}

// makeToken is how to get a token.
const makeToken = "ask an admin to create a token: `doproxy token create --name NAME --role ROLE --output-file FILE`"

// explainDenied says, where a server did not accept who calls, as whom it was called
// and what to do about it.
func (c *Client) explainDenied(e *Error, srv *server) {
	switch e.Reason() {
	case api.ReasonNotLocal, api.ReasonInventoryOutdated: // whoever calls: the message says what to do
		return
	}
	source := c.Via.TokenSource()
	switch {
	case e.Code() == codes.Unauthenticated && source == "" && !c.Via.hasCertificate():
		p := e.status.Proto()
		p.Message = fmt.Sprintf("%s requires authentication, but no token was sent", srv)
		e.status = status.FromProto(p)
		e.Advice = append(e.Advice, c.howToIdentify()...)
	case e.Code() != codes.Unauthenticated && e.Code() != codes.PermissionDenied, source == "":
	case e.Code() == codes.PermissionDenied && len(ServerAdvice(e.status)) > 0: // the server has a fix that needs no other token
	case srv.isRemote():
		e.Advice = append(e.Advice, "the token comes from "+source+": use another one, or "+makeToken)
	default:
		e.Advice = append(e.Advice, "the token comes from "+source+": without a token, the node authenticates you by your Unix user")
	}
}

// howToIdentify is what to do when nothing said who calls.
func (c *Client) howToIdentify() (fix []string) {
	if unused := c.Via.Unused(); unused != "" {
		fix = append(fix, unused)
	}
	if strings.HasPrefix(strings.TrimSpace(c.options.getenv("DOPROXY_TOKEN")), secret.APIToken) {
		return append(fix, "DOPROXY_TOKEN is for the DigitalOcean token but contains a doproxy API token: move it to DOPROXY_API_TOKEN")
	}
	return append(fix, makeToken, "pass the FILE with --token-file, DOPROXY_API_TOKEN_FILE or a context (`doproxy context add`)")
}
