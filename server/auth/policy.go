package auth

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// roles are the domain's, by the API's.
var roles = map[pb.Role]inventory.Role{
	pb.Role_ROLE_VIEWER: inventory.RoleViewer, pb.Role_ROLE_OPERATOR: inventory.RoleOperator, pb.Role_ROLE_ADMIN: inventory.RoleAdmin,
	pb.Role_ROLE_NODE: inventory.RoleNode,
}

// RoleToProto returns the API's form of a role.
func RoleToProto(role inventory.Role) pb.Role {
	for m, r := range roles {
		if r == role {
			return m
		}
	}
	return pb.Role_ROLE_UNSPECIFIED
}

// RoleFromProto returns the role that a message names, RoleNone for none.
func RoleFromProto(m pb.Role) inventory.Role { return roles[m] }

// policies has what the definition of the API says of each method, by its full name.
var policies = sync.OnceValue(func() map[string]*pb.Access {
	all := map[string]*pb.Access{}
	protoregistry.GlobalFiles.RangeFilesByPackage("doproxy.v1", func(file protoreflect.FileDescriptor) bool {
		for i := range file.Services().Len() {
			service := file.Services().Get(i)
			for j := range service.Methods().Len() {
				method := service.Methods().Get(j)
				if access, ok := proto.GetExtension(method.Options(), pb.E_Access).(*pb.Access); ok && access != nil {
					all[fmt.Sprintf("/%s/%s", service.FullName(), method.Name())] = access
				}
			}
		}
		return true
	})
	return all
})

// foreign is for the methods of other services, health and reflection, and for those that there are not.
var foreign = &pb.Access{Role: pb.Role_ROLE_VIEWER, Filtered: true}

func policyOf(method string) *pb.Access {
	if !IsMethod(method) {
		return foreign
	}
	return policies()[method]
}

// IsMethod says whether the definition of the API has a method, such as "/doproxy.v1.PoolService/ScalePool".
func IsMethod(method string) bool {
	name := strings.ReplaceAll(strings.TrimPrefix(method, "/"), "/", ".")
	_, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(name))
	return err == nil && strings.HasPrefix(name, "doproxy.v1.")
}

// Changes says whether a method of the API can change something, by the name that it has.
func Changes(method string) bool {
	name := method[strings.LastIndexAny(method, "/.")+1:]
	return !slices.ContainsFunc(reads, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// reads are what the names of methods begin with that change nothing. A new method changes something unless it is named so.
var reads = []string{"Get", "List", "Watch", "Export", "Check", "ServerReflection"}

// CheckMethod returns an error unless a caller may call a method, such as "/doproxy.v1.PoolService/ScalePool", at all.
// One whose definition names no role can be called by nobody.
func (i *Identity) CheckMethod(method string) error {
	access, short := policyOf(method), method[strings.LastIndexByte(method, '/')+1:]
	need := roles[access.GetRole()]
	switch {
	case i.Invitation != "" && method == pb.AccessService_IssueCertificate_FullMethodName,
		i.AllowApply && method == pb.ClusterService_Apply_FullMethodName:
		return nil
	case i.Role == inventory.RoleNone:
		return errNoRole(i)
	case slices.Contains(commandMethods, method):
		return i.checkCommands()
	case need == inventory.RoleNone || !i.Role.Includes(need):
		return withClaim(errRoleTooSmall(i, short, need), method)
	case access.GetLocal() && !i.isLocal:
		return errNotLocal(i, short)
	case len(i.Pools) > 0 && access.GetPool() == "" && !access.GetFiltered():
		return withClaim(errOtherPool(i, short), method)
	}
	return nil
}

// CheckRole returns an error unless the caller has a role for all pools; what says for people what takes it.
func (i *Identity) CheckRole(what string, need inventory.Role) error {
	switch {
	case i.Role == inventory.RoleNone:
		return errNoRole(i)
	case !i.Role.Includes(need):
		return errRoleTooSmall(i, what, need)
	case len(i.Pools) > 0:
		return errOtherPool(i, what)
	}
	return nil
}

// CheckRequest returns an error if a request to a method that the caller may call is about pools that its role does not
// extend to. Where the definition says that names are resolved, the method finds what has no pool in its name among the
// caller's pools.
func (i *Identity) CheckRequest(method string, request any) error {
	if apply, ok := request.(*pb.ApplyRequest); ok && !i.IsAdmin() {
		return i.checkApply(apply)
	}
	access := policyOf(method)
	message, ok := request.(proto.Message)
	if len(i.Pools) == 0 || access.GetPool() == "" || !ok {
		return nil
	}
	names := namesIn(message.ProtoReflect(), access.GetPool())
	isCovered := func(name string) bool {
		parts := strings.Split(name, "/") // "pools/{pool}", or something below that
		isPool := len(parts) > 1 && parts[0] == "pools" && parts[1] != api.Wildcard
		return isPool && i.Covers(parts[1]) || !isPool && access.GetResolved()
	}
	if len(names) == 0 && !access.GetResolved() || slices.ContainsFunc(names, func(name string) bool { return !isCovered(name) }) {
		return withClaim(errOtherPool(i, method[strings.LastIndexByte(method, '/')+1:]), method)
	}
	return nil
}

// namesIn returns the resource names in a field of a message, which is one string or a list of them.
func namesIn(m protoreflect.Message, field string) []string {
	fd := m.Descriptor().Fields().ByName(protoreflect.Name(field))
	if fd == nil {
		return nil
	}
	if !fd.IsList() {
		return []string{m.Get(fd).String()}
	}
	var names []string
	list := m.Get(fd).List()
	for i := range list.Len() {
		names = append(names, list.Get(i).String())
	}
	return names
}
