package web

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/ui/view"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// plan says what would come of a change, and has the request that a button sends.
type plan struct {
	cluster
	action
	Name     string
	Goal     string // the size or generation that follows the title
	Expected []string
	Refusal  string // why there is nothing to agree to
	Request  string // as JSON, with what was agreed to: the API refuses it if that is no longer so, and counts it once
}

// title is what the button says.
func (a action) title(name string) string {
	return fmt.Sprintf(a.label, cmp.Or(view.ID(name), "everything"))
}

// Back is where the change shows.
func (p plan) Back() string { return path(p.Name) }

func findAction(r *http.Request) (action, error) {
	a, ok := actions[r.PathValue("action")]
	if !ok {
		return a, status.Error(codes.NotFound, "unknown action")
	}
	return a, nil
}

// parseSubject reads what an action changes from a URL or form.
func parseSubject(r *http.Request, c cluster) (s subject, err error) {
	size, err := strconv.ParseInt(cmp.Or(r.FormValue("size"), "0"), 10, 32)
	if err != nil {
		return s, fmt.Errorf("%q is not a valid number of droplets: enter an integer", r.FormValue("size"))
	}
	s = subject{cluster: c, name: r.FormValue("name"), size: int32(size)}
	for key, number := range map[string]*int64{"generation": &s.generation, "to": &s.target} {
		if *number, err = strconv.ParseInt(cmp.Or(r.FormValue(key), "0"), 10, 64); err != nil || *number < 0 {
			return s, fmt.Errorf("`%s` is %q, which is not a generation: choose a release on the pool's page", key, r.FormValue(key))
		}
	}
	return s, nil
}

// planChange shows what would come of a change.
func (p *Page) planChange(r *http.Request, conn grpc.ClientConnInterface) (any, error) {
	a, err := findAction(r)
	if err != nil {
		return nil, err
	}
	c, err := p.load(r, conn, "", 1)
	if err != nil {
		return nil, err
	}
	v := plan{cluster: c, action: a, Name: r.FormValue("name"), Goal: r.FormValue("size")}
	v.Head.Title, v.Head.IsStill = a.title(v.Name), true
	s, invalid := parseSubject(r, c)
	if invalid != nil {
		return refuse(v, invalid)
	}
	request := a.request(s)
	set(request, "validate_only", protoreflect.ValueOfBool(true))
	answer := newMessage(a.method, protoreflect.MethodDescriptor.Output)
	if err := conn.Invoke(r.Context(), a.method, request, answer); err != nil {
		return refuse(v, err)
	}
	v.Expected = render.DryRunLines(answer)
	if undo, ok := answer.(*pb.UndoRolloutResponse); ok && undo.GetRestoredGeneration() != 0 {
		v.Goal = fmt.Sprint("generation ", undo.GetRestoredGeneration())
	}
	if scale, ok := answer.(*pb.ScalePoolResponse); ok && scale.GetOverride() != nil { // the request has no hold, so the default applies
		v.Head.Title = fmt.Sprintf("Keep at least %s in %s for an hour", view.Count(s.size, "droplet"), view.ID(v.Name))
		v.Goal = ""
	}
	set(request, "validate_only", protoreflect.ValueOfBool(false))
	set(request, "request_id", protoreflect.ValueOfString(rand.Text()))
	text, err := protojson.Marshal(request)
	v.Request = string(text)
	return v, err
}

// change does what was agreed to, and shows how it goes on.
func (p *Page) change(r *http.Request, conn grpc.ClientConnInterface) (any, error) {
	a, err := findAction(r)
	if err != nil {
		return nil, err
	}
	request := newMessage(a.method, protoreflect.MethodDescriptor.Input)
	if err := protojson.Unmarshal([]byte(r.PostFormValue("request")), request); err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "invalid form data: %v", err)
	}
	err = conn.Invoke(r.Context(), a.method, request, newMessage(a.method, protoreflect.MethodDescriptor.Output))
	if err == nil {
		return redirect(strings.TrimPrefix(path(r.FormValue("name")), "./")), nil
	}
	v, again := p.planChange(r, conn)
	if again != nil {
		return nil, again
	}
	return refuse(v.(plan), err)
}

// refuse has a plan say why the API refused it, if that is about the change.
func refuse(v plan, err error) (any, error) {
	switch status.Code(err) {
	case codes.Unauthenticated, codes.PermissionDenied, codes.NotFound:
		return nil, err
	}
	v.Refusal = status.Convert(err).Message()
	return v, nil
}

// newMessage returns an empty request or answer of a method.
func newMessage(method string, part func(protoreflect.MethodDescriptor) protoreflect.MessageDescriptor) proto.Message {
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(strings.ReplaceAll(method[1:], "/", ".")))
	if err != nil {
		panic(err) // the table of actions has methods of the API alone
	}
	t, err := protoregistry.GlobalTypes.FindMessageByName(part(found.(protoreflect.MethodDescriptor)).FullName())
	if err != nil {
		panic(err)
	}
	return t.New().Interface()
}

// set sets a field if the message has it.
func set(m proto.Message, name protoreflect.Name, value protoreflect.Value) {
	if field := m.ProtoReflect().Descriptor().Fields().ByName(name); field != nil {
		m.ProtoReflect().Set(field, value)
	}
}
