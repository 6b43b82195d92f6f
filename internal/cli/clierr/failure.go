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
	ExitDiffers     = 9 // a verification found differences
	ExitUnwritten   = 10
	ExitRestart     = 11 // the agent asks to be restarted
	ExitInterrupted = 130
)

// exitCodes maps gRPC codes to exit codes. JSON errors use the first code of each entry.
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

// ExitOf returns the exit code for a gRPC code.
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

// Failure is an error with an exit code and suggested fixes.
type Failure struct { //nolint:errname // it is what ends a command, around an error
	// Op names the failed operation, such as "delete web-3".
	Op string
	// Err is the cause. A wrapped gRPC status provides the code and details.
	Err error
	// Exit overrides the exit code derived from Err.
	Exit int
	// Fix lists suggestions, one per line, which are shown before the server's.
	Fix []string
	// Style is that of the stream that Report writes to.
	Style output.Style
	// IsLogShown means that the terminal already shows the error's log.
	IsLogShown bool

	silent bool // print no message
}

func (f *Failure) Error() string {
	if f.Op == "" {
		return f.message()
	}
	return f.Op + ": " + f.message()
}

func (f *Failure) Unwrap() error { return f.Err }

func (f *Failure) message() string { return f.messageWith((*status.Status).Message) }

// From wraps err in a Failure, with the client's advice as fixes.
func From(err error) *Failure {
	f := &Failure{Err: err}
	if e, ok := errors.AsType[*client.Error](err); ok {
		f.Fix = slices.Clone(e.Advice)
	}
	return f
}

// messageWith returns the error message, using format to format any gRPC status in it.
func (f *Failure) messageWith(format func(*status.Status) string) string {
	if s := f.status(); s != nil {
		// Keep what was wrapped around the status, without gRPC's own prefix.
		text := strings.Replace(f.Err.Error(), s.Err().Error(), s.Message(), 1)
		if before, after, has := strings.Cut(text, s.Message()); has {
			return before + format(s) + after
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

// ExitCode returns the process exit code.
func (f *Failure) ExitCode() int {
	if f.Exit != 0 {
		return f.Exit
	}
	return ExitOf(f.code())
}

// Exit returns an error that ends a command with an exit code and no message.
func Exit(code int) error {
	return &Failure{Err: fmt.Errorf("exit code %d", code), Exit: code, silent: true}
}

// New returns a Failure with an exit code and suggested fixes.
func New(exit int, err error, fix ...string) *Failure {
	return &Failure{Err: err, Exit: exit, Fix: fix}
}

// ErrLacksSecrets means that a restore has skipped parts of its backup, and has restored the rest.
var ErrLacksSecrets = errors.New("the backup lacks secrets")

// Usagef returns a usage error.
func Usagef(format string, args ...any) *Failure {
	return &Failure{Err: fmt.Errorf(format, args...), Exit: ExitUsage}
}

// fixes returns the command's suggestions, then the server's. name formats the request's field names.
func (f *Failure) fixes(name func(field string) string) []string {
	lines := slices.Clone(f.Fix)
	add := func(line string) {
		if line = strings.TrimSpace(line); line != "" && !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	for _, detail := range f.details() {
		if d, ok := detail.(*errdetails.BadRequest); ok && !isAboutFields(f.status()) { // otherwise they are in the message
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

// Metadata returns the server's api.Error.Metadata, or nil.
func (f *Failure) Metadata() map[string]string {
	for _, detail := range f.details() {
		if d, ok := detail.(*errdetails.ErrorInfo); ok {
			return d.GetMetadata()
		}
	}
	return nil
}

// Report writes the error as text or as one JSON object, with secrets redacted.
func (f *Failure) Report(w io.Writer, asJSON bool) {
	if f.silent {
		return
	}
	if asJSON {
		f.reportJSON(w)
		return
	}

	var message, log, fixes strings.Builder
	for line := range strings.SplitSeq(strings.TrimSpace(f.messageWith(explain)), "\n") { // joined errors have a line each
		fmt.Fprintln(&message, f.Style.Red(f.Style.Wrap("doproxy: "+output.Sanitize(secret.Hide(output.JoinColon(f.Op, line))))))
	}
	for line := range strings.Lines(f.Metadata()[api.MetadataLog]) {
		log.WriteString(output.LogLine(secret.Hide(line)))
	}
	for _, line := range f.fixes(userFieldPrefix) {
		fmt.Fprintln(&fixes, f.Style.Wrap("  fix: "+output.Sanitize(secret.Hide(line))))
	}

	_, _ = io.WriteString(w, f.arrange(message.String(), log.String(), fixes.String()))
}

// shortLog is the most lines of a log that leave room on a small screen for the error above them.
const shortLog = 10

// arrange orders the parts of an error. A terminal gets the cause last: the log, unless that would push the error out of view.
func (f *Failure) arrange(message, log, fixes string) string {
	const heading = "From the log:\n"
	switch {
	case f.IsLogShown && log != "":
		return message + fixes + "\nThe log is above.\n"
	case !f.Style.Terminal || log == "":
		return message + log + fixes
	case strings.Count(log, "\n") <= shortLog:
		return message + fixes + "\n" + heading + log
	}
	return heading + log + "\n" + message + fixes
}

// isAboutFields reports whether a status message consists only of field violations.
func isAboutFields(s *status.Status) bool {
	reason := api.ReasonOf(s)
	return reason == api.ReasonInvalid || reason == api.ReasonRequestIDReused
}

// explain returns a status message with fields named as the user entered them. A status without details is unchanged.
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

// fieldFlags maps request fields to flags.
var fieldFlags = map[string]string{"parent": "--pool", "request_id": "--request-id", "count": "-n", "release_command": "--release-command"}

// userFieldPrefix returns the flag or file key for a request field, as a message prefix.
func userFieldPrefix(field string) string {
	if flag := fieldFlags[field]; flag != "" {
		return flag + " "
	}
	return fieldPrefix(api.FilePath(field))
}

// fieldPrefix returns "field: ", or nothing for an empty field.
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

// withType encodes an error detail with its full message name in "@type".
func withType(m proto.Message) json.RawMessage {
	body := output.MessageJSON(m.ProtoReflect())
	name, _ := json.Marshal(string(m.ProtoReflect().Descriptor().FullName()))
	head := `{"@type":` + string(name)
	if len(body) > 2 {
		head += ","
	}
	return json.RawMessage(head + string(body[1:]))
}

// WithWriteError returns failure if it is set, or else ExitUnwritten if output was lost. A closed pipe, as with grep -q, produces no
// message.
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

// ArgumentError is a command's own message about invalid arguments, which is shown unchanged.
type ArgumentError string

func (e ArgumentError) Error() string { return string(e) }
