package fleet

import (
	"reflect"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/inventory"
)

// lookedUp makes the calls that result in a lookup.
func lookedUp(f *Facts, id int64, want observe.Lookup) {
	get := func(sent time.Time, err error) {
		f.StartGet(id, sent)
		f.EndGet(id, answer(sent, sent, want.Droplet, err))
	}
	get(want.SentAt.Add(time.Hour), nil) // overrides any earlier 404
	sent := want.SentAt.Add(-time.Duration(want.Failures))
	switch want.Result {
	case observe.Found:
		get(sent, nil)
	case observe.NotFound:
		get(sent, cloud.ErrNotFound)
	case observe.Untagged, observe.Retagged:
		get(sent, &cloud.RefusedError{ID: cloud.NotOurs})
	}
	if want.Result == observe.Retagged {
		f.EndAdopt(cloud.AdoptRequest{ID: id}, answer(sent, sent, control.None{}, nil))
	}
	for i := range want.Failures {
		get(sent.Add(time.Duration(i+1)), cloud.ErrAmbiguous)
	}
}

// createEnded ends a create call with a result. It leaves the account's rate limit unchanged.
func createEnded(f *Facts, name string, want observe.CreateResult) {
	var a control.Answer[[]cloud.Droplet]
	switch {
	case want.Created != nil:
		a.Value = []cloud.Droplet{*want.Created}
	case want.Rejection != "":
		a.Err = &cloud.RefusedError{Message: want.Rejection, Field: want.Field}
	case want.IsUnsent:
		a.Err = control.ErrNotSent
	default:
		a.Err = &cloud.ThrottledError{Until: want.ThrottledUntil}
	}
	until := f.ThrottledUntil
	f.EndCreate(Create{Names: []string{name}, Asked: want.Asked}, a)
	f.ThrottledUntil = until
}

// lastSeen makes a node stop reporting at a time. It must precede any other Observe.
func lastSeen(f *Facts, node string, at time.Time) {
	f.Observe(&inventory.State{Nodes: inventory.MapOf(map[string]*inventory.Node{node: {Name: node}})}, at)
	f.Observe(new(inventory.State), at)
}

func requestVerify(f *Facts, request inventory.Verify, at time.Time) {
	f.Observe(&inventory.State{Verify: &request}, at)
}

// checksum hashes a value with its unexported fields. It follows only pointers to the fleet's own types.
func checksum(v reflect.Value) (sum uint64) {
	mix := func(a, b uint64) uint64 { return (a ^ a>>29 ^ b + 1) * 0x9e3779b97f4a7c15 }
	switch kind := v.Kind(); {
	case kind == reflect.Struct:
		for i := range v.NumField() { //nolint:modernize // Value.Fields also describes each field, which takes longer
			sum = mix(sum, checksum(v.Field(i)))
		}
	case kind == reflect.Map:
		for entries := v.MapRange(); entries.Next(); {
			sum += mix(checksum(entries.Key()), checksum(entries.Value()))
		}
	case kind == reflect.Pointer && !v.IsNil() && strings.Contains(v.Type().Elem().PkgPath(), "/fleet"):
		return checksum(v.Elem())
	case kind == reflect.Pointer:
		return uint64(v.Pointer())
	case kind == reflect.Slice:
		return mix(uint64(v.Pointer()), uint64(v.Len()))
	case kind == reflect.String:
		for _, c := range v.String() {
			sum = mix(sum, uint64(c))
		}
	case v.CanInt():
		return uint64(v.Int())
	case v.CanUint():
		return v.Uint()
	case !v.IsZero():
		return 1
	}
	return sum
}
