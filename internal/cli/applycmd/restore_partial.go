package applycmd

import (
	"fmt"
	"slices"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory/secret"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// omitIncomplete takes out of the restore what has only the hash of a secret that the cluster lacks. Only the cluster can tell which
// hashes those are, so it asks with dry runs. It leaves any other error to the preview.
func (r *fileRestore) omitIncomplete() {
	for {
		omissions := r.omissionsByField()
		if len(omissions) == 0 {
			return
		}
		_, err := applyAll(r.s, r.reqs, true)
		fields := rejectedFields(err)
		i := slices.IndexFunc(fields, func(field string) bool { return omissions[field] != nil })
		if i < 0 {
			return
		}
		omissions[fields[i]]()
	}
}

// omissionsByField returns a function for each field that depends on a secret. It omits that field, with whatever needs it.
func (r *fileRestore) omissionsByField() map[string]func() {
	omissions := map[string]func(){}
	for _, p := range r.doc.Pools {
		r.addPoolOmissions(omissions, p)
	}

	bySection := map[string]func(){"notifications": r.omitNotifications, "ingress": r.omitAccountBinding}
	for field, text := range secretFields(api.SettingsFromProto(r.doc.Settings)) {
		if omit := bySection[sectionOf(field)]; omit != nil && secret.IsHash(text) {
			omissions["settings."+field] = omit
		}
	}
	return omissions
}

// addPoolOmissions adds the fields for which the cluster may reject a pool: its hashes, and the omitted targets of its split.
func (r *fileRestore) addPoolOmissions(omissions map[string]func(), p *doproxyv1.Pool) {
	id := output.PoolID(p.GetName())
	for field, text := range secretFields(api.SpecFromProto(p)) {
		if secret.IsHash(text) {
			omissions[p.GetName()+"."+field] = func() { r.omitPool(id, "") }
		}
	}
	for i, target := range p.GetBackend().GetSplit() {
		if slices.Contains(r.omittedPools, target.GetPool()) {
			field := fmt.Sprintf("%s.backend.split[%d].pool", p.GetName(), i)
			omissions[field] = func() { r.omitPool(id, " (split to "+target.GetPool()+")") }
		}
	}
}

// rejectedFields returns the paths of the fields that an error of the cluster names. err may be nil.
func rejectedFields(err error) (fields []string) {
	for _, detail := range status.Convert(err).Details() {
		request, _ := detail.(*errdetails.BadRequest)
		for _, violation := range request.GetFieldViolations() {
			fields = append(fields, violation.GetField())
		}
	}
	return fields
}

// omitPool removes a pool from the restore, and those that are linked to it. note follows its name.
func (r *fileRestore) omitPool(id, note string) {
	name := api.PoolName(id)
	r.omitted = append(r.omitted, "pool "+output.Sanitize(id+note))
	r.omittedPools = append(r.omittedPools, id)
	r.doc.Pools = slices.DeleteFunc(r.doc.Pools, func(p *doproxyv1.Pool) bool { return p.GetName() == name })
	r.reqs = slices.DeleteFunc(r.reqs, func(req *doproxyv1.ApplyRequest) bool { return objectName(req) == name })

	for _, p := range slices.Clone(r.doc.Pools) {
		if p.GetTemplate().GetContainer().GetFrom() == id {
			r.omitPool(output.PoolID(p.GetName()), " (linked to "+id+")")
		}
	}
}

func (r *fileRestore) omitNotifications() {
	r.omitted = append(r.omitted, "notifications")
	r.doc.Settings.Notifications = nil // the cluster keeps its own
}

func (r *fileRestore) omitAccountBinding() {
	r.omitted = append(r.omitted, "ingress.https.eab_secret")
	https := r.doc.Settings.GetIngress().GetHttps()
	https.EabKeyId = ""
	https.EabSecret = ""
}

// incompleteError names what was omitted. It is nil if nothing was.
func (r *fileRestore) incompleteError() error {
	if len(r.omitted) == 0 {
		return nil
	}
	err := fmt.Errorf("%w, so it cannot restore %s", clierr.ErrLacksSecrets, view.List(r.omitted))
	return r.s.Fail(clierr.New(clierr.ExitRefused, err,
		"restore a backup made with --secrets, or apply the files that have those secrets with `doproxy apply -f FILE`"))
}
