package clierr

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"

	"google.golang.org/genproto/googleapis/rpc/code"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/inventory/secret"
)

// Exit codes. docs/ci-cd.md lists them for users.
const (
	ExitOK          = 0
	ExitFailed      = 1
	ExitUsage       = 2
	ExitNotFound    = 3
	ExitRefused     = 4
	ExitStale       = 5
	ExitUnavailable = 6
	ExitTimeout     = 7
	ExitDenied      = 8
	ExitDiffers     = 9 // verify alone
	ExitUnwritten   = 10
	ExitRestart     = 11 // the agent alone, which is to be started again
	ExitInterrupted = 130
)

// exitCodes are the exit codes that gRPC codes become. The first of each names the exit for -o json.
var exitCodes = []struct {
	exit  int
	codes []codes.Code
}{
	{ExitOK, []codes.Code{codes.OK}},
	{ExitUsage, []codes.Code{codes.InvalidArgument}},
	{ExitNotFound, []codes.Code{codes.NotFound}},
	{ExitRefused, []codes.Code{codes.FailedPrecondition, codes.OutOfRange, codes.ResourceExhausted, codes.AlreadyExists}},
	{ExitStale, []codes.Code{codes.Aborted}},
	{ExitUnavailable, []codes.Code{codes.Unavailable}},
	{ExitTimeout, []codes.Code{codes.DeadlineExceeded}},
	{ExitDenied, []codes.Code{codes.PermissionDenied, codes.Unauthenticated}},
	{ExitInterrupted, []codes.Code{codes.Canceled}},
}

func ExitOf(c codes.Code) int {
	for _, e := range exitCodes {
		if slices.Contains(e.codes, c) {
			return e.exit
		}
	}
	return ExitFailed
}

func codeOf(exit int) codes.Code {
	for _, e := range exitCodes {
		if e.exit == exit {
			return e.codes[0]
		}
	}
	return codes.Unknown
}

// Failure is an error as the user sees it.
type Failure struct { //nolint:errname // it is what ends a command, around an error
	// Op says what failed, such as "delete web-3".
	Op string
	// Err says why. A gRPC status in it gives code and details.
	Err error
	// Exit overrides the exit code that Err's status gives.
	Exit int
	// Fix is what the user can do, a line each, beside what the details say.
	Fix []string

	silent bool // the exit code says enough
}

func (f *Failure) Error() string {
	if f.Op == "" {
		return f.message()
	}
	return f.Op + ": " + f.message()
}

func (f *Failure) Unwrap() error { return f.Err }

func (f *Failure) message() string { return f.messageWith((*status.Status).Message) }

// From makes an error that is none into a failure, with what the client advises.
func From(err error) *Failure {
	f := &Failure{Err: err}
	if e, ok := errors.AsType[*client.Error](err); ok {
		f.Fix = slices.Clone(e.Advice)
	}
	return f
}

// messageWith is why, with the server's answer in the words that say gives it.
func (f *Failure) messageWith(say func(*status.Status) string) string {
	if s := f.status(); s != nil {
		// Keep what was wrapped around the status, without gRPC's own prefix.
		text := strings.Replace(f.Err.Error(), s.Err().Error(), s.Message(), 1)
		if before, after, has := strings.Cut(text, s.Message()); has {
			return before + say(s) + after
		}
		return text
	}
	return f.Err.Error()
}

func (f *Failure) status() *status.Status {
	var s interface{ GRPCStatus() *status.Status }
	if errors.As(f.Err, &s) {
		return s.GRPCStatus()
	}
	return nil
}

func (f *Failure) code() codes.Code {
	switch s := f.status(); {
	case f.Exit != 0:
		return codeOf(f.Exit)
	case s != nil:
		return s.Code()
	case errors.Is(f.Err, context.Canceled):
		return codes.Canceled
	case errors.Is(f.Err, context.DeadlineExceeded):
		return codes.DeadlineExceeded
	}
	return codes.Unknown
}

func (f *Failure) ExitCode() int {
	if f.Exit != 0 {
		return f.Exit
	}
	return ExitOf(f.code())
}

// Exit returns an error that ends the command with an exit code and without a word: what is wrong is said.
func Exit(code int) error {
	return &Failure{Err: fmt.Errorf("exit code %d", code), Exit: code, silent: true}
}

// New ends the command with an exit code of its own. fix is what a person can do.
func New(exit int, err error, fix ...string) *Failure {
	return &Failure{Err: err, Exit: exit, Fix: fix}
}

func Usagef(format string, args ...any) *Failure {
	return &Failure{Err: fmt.Errorf(format, args...), Exit: ExitUsage}
}

// fixes is what the user can do: the command's own advice, then the server's. name gives the fields of the request the names that the
// reader knows.
func (f *Failure) fixes(name func(field string) string) []string {
	lines := slices.Clone(f.Fix)
	add := func(line string) {
		if line = strings.TrimSpace(line); line != "" && !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	for _, detail := range f.details() {
		if d, ok := detail.(*errdetails.BadRequest); ok && !isAboutFields(f.status()) { // the message says it otherwise
			for _, v := range d.GetFieldViolations() {
				add(name(v.GetField()) + v.GetDescription())
			}
		}
	}
	for _, line := range client.ServerAdvice(f.status()) {
		add(line)
	}
	return lines
}

func (f *Failure) details() []any {
	if s := f.status(); s != nil {
		return s.Details()
	}
	return nil
}

// Metadata returns what the server's error is about, by the names that api.Error.Metadata has; nil if it says nothing.
func (f *Failure) Metadata() map[string]string {
	for _, detail := range f.details() {
		if d, ok := detail.(*errdetails.ErrorInfo); ok {
			return d.GetMetadata()
		}
	}
	return nil
}

// Report writes the error for a reader or, as one JSON object, for a program. It repeats no secret that somebody gave as an argument.
func (f *Failure) Report(w io.Writer, asJSON bool) {
	if f.silent {
		return
	}
	if asJSON {
		f.reportJSON(w)
		return
	}
	var b strings.Builder
	for line := range strings.SplitSeq(strings.TrimSpace(f.messageWith(explain)), "\n") { // joined errors have a line each
		fmt.Fprintf(&b, "doproxy: %s\n", output.Sanitize(secret.Hide(output.JoinColon(f.Op, line))))
	}
	for _, line := range f.fixes(userFieldPrefix) {
		fmt.Fprintf(&b, "  fix: %s\n", output.Sanitize(secret.Hide(line)))
	}
	_, _ = io.WriteString(w, b.String())
}

// isAboutFields says that a server's message has the violations of the request's fields and nothing else.
func isAboutFields(s *status.Status) bool {
	reason := api.ReasonOf(s)
	return reason == api.ReasonInvalid || reason == api.ReasonRequestIDReused
}

// explain returns a server's message for a user. One of an agent that sends no details stays as it is.
func explain(s *status.Status) string {
	var wrong []string
	for _, detail := range s.Details() {
		if request, ok := detail.(*errdetails.BadRequest); ok && isAboutFields(s) {
			for _, v := range request.GetFieldViolations() {
				wrong = append(wrong, userFieldPrefix(v.GetField())+v.GetDescription())
			}
		}
	}
	return cmp.Or(api.JoinFirst(wrong), s.Message())
}

// fieldFlags are the flags that stand for fields of the API's requests.
var fieldFlags = map[string]string{"parent": "--pool", "request_id": "--request-id", "count": "-n"}

// userFieldPrefix begins a sentence about a field of a request with what the user gave it with: a flag, or a key of a file.
func userFieldPrefix(field string) string {
	if flag := fieldFlags[field]; flag != "" {
		return flag + " "
	}
	return fieldPrefix(api.FilePath(field))
}

// fieldPrefix begins a sentence about a field, if there is one.
func fieldPrefix(field string) string {
	if field == "" {
		return ""
	}
	return field + ": "
}

func (f *Failure) reportJSON(w io.Writer) {
	details := []json.RawMessage{}
	for _, detail := range f.details() {
		if m, ok := detail.(proto.Message); ok {
			details = append(details, withType(m))
		}
	}
	out := struct {
		Code      string            `json:"code"`
		ExitCode  int               `json:"exit_code"`
		Reason    string            `json:"reason"`
		Operation string            `json:"operation"`
		Message   string            `json:"message"`
		Fix       []string          `json:"fix"`
		Details   []json.RawMessage `json:"details"`
	}{code.Code(f.code()).String(), f.ExitCode(), client.ReasonOf(f.Err), secret.Hide(f.Op), secret.Hide(f.message()), []string{}, details}
	for _, line := range f.fixes(fieldPrefix) {
		out.Fix = append(out.Fix, secret.Hide(line))
	}
	_ = output.WriteJSONLine(w, map[string]any{"error": out})
}

// withType is a detail's JSON with its message's full name under "@type".
func withType(m proto.Message) json.RawMessage {
	body := output.MessageJSON(m.ProtoReflect())
	name, _ := json.Marshal(string(m.ProtoReflect().Descriptor().FullName()))
	head := `{"@type":` + string(name)
	if len(body) > 2 {
		head += ","
	}
	return json.RawMessage(head + string(body[1:]))
}

// WithWriteError is how a command ends whose output was lost: as it would have, if it
// failed, else with ExitUnwritten. A reader that has gone, as grep -q does, wants
// no words.
func WithWriteError(failure, lost error) error {
	if failure != nil || lost == nil {
		return failure
	}
	f := &Failure{Err: fmt.Errorf("the command succeeded, but its output could not be written: %w", lost), Exit: ExitUnwritten}
	f.silent = errors.Is(lost, syscall.EPIPE) || errors.Is(lost, io.ErrClosedPipe) || errors.Is(lost, output.ErrBlocked)
	return f
}

// Prefix returns err with a prefix before its message.
func Prefix(prefix string, err error) error { return &prefixError{prefix, err} }

type prefixError struct {
	prefix string
	err    error
}

func (w *prefixError) Error() string { return w.prefix + w.err.Error() }
func (w *prefixError) Unwrap() error { return w.err }

// ArgumentError is a command's own account of what is wrong with its arguments.
type ArgumentError string

func (e ArgumentError) Error() string { return string(e) }
