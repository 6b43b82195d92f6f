// Package releaser translates requests for package release. Resolve turns a deploy, a change of secrets, a file or a backup into the
// template to store. Begin checks that the caller may begin an intent, and adds its writes to the caller's transaction.
package releaser

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/keyring/secrets"
	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/rename"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/trail"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// Releaser plans releases. It commits nothing.
type Releaser struct {
	Store *txn.Store
	// Registry sends requests to container registries. Nil uses the network.
	Registry http.RoundTripper
	Secrets  *secrets.Keeper
}

// Request asks for a release of a pool.
type Request struct {
	Kind release.Kind
	// Spec is the pool as requested. With Deploy, it has only the pool's name until Resolve completes it.
	Spec inventory.PoolSpec
	// Deploy has what changes in the stored pool. It is nil if Spec is the whole pool.
	Deploy  *Deploy
	Prefix  string // precedes field names in errors
	Lookups Lookups
	// IsFile means that Spec may be older than the pool's last deploy.
	IsFile bool
	// Image is deployed in place of the file's. ImageFrom names a pool that supplies it instead, for a file or a Deploy.
	Image, ImageFrom string
	SkipsGuard       bool
	// UnsetSecrets are removed from the container. With ReplacesSecrets, so are all that Spec omits.
	UnsetSecrets    []string
	ReplacesSecrets bool
	// Planned has the pools that precede this one in its transaction.
	Planned []*inventory.Pool
	// Settings and RequestedHosts, by pool, are those of the same request. Nil means that the stored ones stay.
	Settings       *inventory.Settings
	RequestedHosts map[string][]string
	// After names the pool that must release the same image first.
	After string

	volumes *inventory.ImageVolumes // of the image, if Resolve has looked it up
	// promotedDigest is the one that ImageFrom runs, and fileImage what Image has replaced in Spec. Resolve sets them.
	promotedDigest, fileImage string
}

// IsFileWithImage reports whether the request is both a file and a deploy.
func (w *Request) IsFileWithImage() bool { return w.IsFile && w.Kind == release.Deploy }

// IsRestore reports whether the pool comes from a backup.
func (w *Request) IsRestore() bool { return w.Kind == release.Restore }

// Resolve makes w.Spec the whole specification to store, with a pinned image and encrypted secrets. p is nil for a new pool. The caller
// completes the pool's next record with Result.AddTo.
func (r *Releaser) Resolve(ctx context.Context, st *inventory.State, p *inventory.Pool, w *Request, tx *inventory.Txn) (
	res Result, err error,
) {
	if err := w.takeImage(ctx, st); err != nil {
		return res, err
	}
	if p == nil {
		return r.resolveSpec(ctx, st, nil, w, tx)
	}
	if p, err = r.withHashedRecords(ctx, st, p); err != nil {
		return res, err
	}
	var screened Result
	if err := r.screenFile(ctx, st, p, w, &screened); err != nil {
		return res, err
	}
	if res, err = r.resolveSpec(ctx, st, p, w, tx); err != nil {
		return res, err
	}
	res.Warnings = slices.Concat(screened.Warnings, res.Warnings)

	if w.IsRestore() { // the values that it replaces are the newer ones
		res.withdrawn = p.Withdrawn
		res.reverted = p.RevertedSecrets
		res.warnOfRestore(st, p, w)
		return res, nil
	}
	if err := r.returnHeldSecrets(ctx, st, p, w, &res); err != nil {
		return res, err
	}
	err = r.recordSecrets(ctx, st, p, w, &res)
	return res, err
}

// resolveSpec is Resolve without the rules for withdrawn credentials.
func (r *Releaser) resolveSpec(ctx context.Context, st *inventory.State, p *inventory.Pool, w *Request, tx *inventory.Txn) (
	res Result, err error,
) {
	if w.Deploy == nil && w.Spec.Template.Source() != "" {
		return r.resolveLink(ctx, st, p, w)
	}
	if p != nil && p.Template.Source() != "" {
		if w.Deploy != nil {
			return res, ErrLinked(p)
		}
		p = new(*p) // a pool that is unlinked keeps nothing of its source
		p.Template.Container = new(inventory.Container)
	}
	res.after = w.After
	asked := *w
	if err := r.complete(ctx, st, p, w, tx); err != nil {
		return res, err
	}
	if serving := withoutFailedImage(st, p, asked.image(), &w.Spec.Template); serving != nil {
		res.warnf("image", "%s failed, so this change applies to %s. To retry, run `doproxy deploy %s %[1]s`",
			p.Template.Container.Image, serving.Template.Container.Image, p.Name)
		*w = asked
		err = r.complete(ctx, st, serving, w, new(inventory.Txn)) // tx already has the key of new secrets
	}
	res.volumes = w.volumes
	res.warnOfUnfinishedSecrets(st, p, w.Spec.Template.Container)
	res.warnOfUnverified(st, p, w)
	r.warnOfContainer(ctx, st, w, &res)
	return res, err
}

func (r *Releaser) complete(ctx context.Context, st *inventory.State, p *inventory.Pool, w *Request, tx *inventory.Txn) error {
	if w.Deploy != nil {
		if err := w.expandDeploy(st, p); err != nil {
			return err
		}
	}
	if err := w.keepOmittedImage(p); err != nil {
		return err
	}
	if err := r.completeContainer(ctx, st, p, w, nil); err != nil {
		return err
	}
	return r.sealSecrets(ctx, st, p, w, tx)
}

// Result is what Resolve decides besides the specification.
type Result struct {
	Warnings []*pb.PoolWarning

	after     string
	withdrawn []inventory.Withdrawal
	reverted  []string
	held      map[string]string
	volumes   *inventory.ImageVolumes // nil keeps the stored ones
}

func (res *Result) warnf(field, format string, args ...any) {
	res.Warnings = append(res.Warnings, &pb.PoolWarning{Field: "template.container." + field, Message: fmt.Sprintf(format, args...)})
}

// warnOfContainer adds the conflicts that a stored pool does not show, because they are in an encrypted secret.
func (r *Releaser) warnOfContainer(ctx context.Context, st *inventory.State, w *Request, res *Result) {
	c := w.Spec.Template.Container
	if c == nil || c.Secrets["PORT"] == "" {
		return
	}
	plain, err := r.Secrets.Open(ctx, st, w.Spec.Name, c)
	if err != nil { // lost secrets block nothing
		return
	}
	for _, x := range conflict.FindSecondPort(w.Spec.Name, plain) {
		res.Warnings = append(res.Warnings, &pb.PoolWarning{Field: x.Field, Message: x.Text()})
	}
}

// warnOfUnverified repeats that a release is unverified, if a request asks for it again. p is nil for a new pool.
func (res *Result) warnOfUnverified(st *inventory.State, p *inventory.Pool, w *Request) {
	if p == nil || release.StateOf(st, p) != release.Complete {
		return
	}
	guard := release.CurrentRollout(st, p).Guard
	if guard == nil || guard.Verdict == inventory.VerdictPassed {
		return
	}
	if !p.Template.IsEquivalent(&w.Spec.Template) {
		return
	}

	// A file is applied for many reasons, so it gets the warning only while requests fail.
	if w.Deploy != nil || w.IsFileWithImage() || verdict.ReportOf(st, p.Name).IsBad(verdict.Health) {
		res.Warnings = append(res.Warnings, &pb.PoolWarning{Field: "template", Message: "the release is unverified: " + guard.Message})
	}
}

// AddTo records the result in a pool that has the resolved specification.
func (res *Result) AddTo(next *inventory.Pool) {
	next.Withdrawn = res.withdrawn
	next.RevertedSecrets = res.reverted
	next.HeldSecrets = res.held
	next.ReplacedSecrets = nil
	next.Volumes = cmp.Or(res.volumes, next.Volumes)
	if res.after != "" {
		next.Awaits = inventory.AwaitedRelease{Pool: res.after, Digest: next.Template.Container.Digest}
	}
}

// Begin adds the writes of an intent to a transaction, and returns them.
func (r *Releaser) Begin(ctx context.Context, st *inventory.State, in release.Intent, now time.Time, tx *inventory.Txn,
) (release.Writes, error) {
	in.Cause = trail.CauseOf(ctx)
	current, w := st.Pools.Get(in.Pool.Name), release.Begin(st, in, now)
	if err := r.checkLinks(ctx, st, current, w.Pool); err != nil {
		return release.Writes{}, err
	}
	if err := r.guardLocks(ctx, st, in.Kind, w, tx); err != nil {
		return release.Writes{}, err
	}
	if err := guardAccess(ctx, st, current, w.Pool); err != nil {
		return release.Writes{}, err
	}
	if port := w.Pool.Backend.TCPPort; port != 0 && w.Pool.ManualMaintenance != nil {
		return release.Writes{}, api.Invalid("backend.tcp_port", port, "would end the maintenance of pool "+w.Pool.Name+
			", because a TCP pool has no maintenance page: run `doproxy maintenance off "+w.Pool.Name+"` first")
	}

	w.Pool.SetBy = SetByAfter(ctx, current, w.Pool)
	w.Pool.Rename = rename.After(st, w.Pool, now)
	r.Store.PutPool(tx, current, w.Pool) // it only guards a pool that is unchanged
	others := w
	others.Pool = nil
	others.AddTo(tx, r.Store.Keys)
	return w, nil
}
