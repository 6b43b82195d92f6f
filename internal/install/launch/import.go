package launch

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// planImport finds the droplets of the script's inventory. Only a cluster's first launch imports them, because nothing updates that
// file afterwards.
func (pl *planner) planImport(ctx context.Context) error {
	known := pl.folder.read()
	isFirstLaunch := pl.isNew || known.Unfinished != nil
	if !isFirstLaunch || pl.backup != nil {
		return nil
	}
	ids, err := pl.readInventory()
	if err != nil || len(ids) == 0 {
		return err
	}

	for _, id := range ids {
		d, err := pl.findImported(ctx, id)
		if err != nil {
			return err
		}
		pl.imports = append(pl.imports, d)
	}
	pool := &pl.shared.Pools[0]
	pool.Max = max(pool.Max, len(ids))
	return pl.placeBesideImports(ctx, &pool.Template)
}

// readInventory returns the IDs in the file's inventory_file, which belong to its only pool.
func (pl *planner) readInventory() ([]int64, error) {
	name := pl.shared.InventoryFile()
	if name == "" {
		return nil, nil
	}
	script, err := pl.shared.ReadScriptImport()
	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && script == nil:
		pl.console.Noticef("inventory_file %q is missing or empty, so no droplets are imported", name)
		return nil, nil
	case err != nil:
		return nil, &cli.Failure{Op: op, Err: err, Exit: cli.ExitUsage}
	case !pl.shared.HasScriptPool():
		return nil, misused(fmt.Sprintf("inventory_file %q lists droplets, but without droplet_options they belong to no pool", name),
			"remove the key, and run `doproxy droplet import --pool POOL "+name+"` after the launch")
	}
	return script.Droplets, nil
}

// findImported returns a droplet of the inventory, or why the cluster would reject it.
func (pl *planner) findImported(ctx context.Context, id int64) (cloud.Droplet, error) {
	name := pl.shared.InventoryFile()
	d, err := reread(ctx, pl.invocation, func(ctx context.Context) (cloud.Droplet, error) { return pl.account.Droplet(ctx, id) })
	if errors.Is(err, cloud.ErrNotFound) {
		return d, refused(fmt.Sprintf("droplet %d of inventory_file %q is not in this account", id, name),
			"remove its line, or use the token of its account")
	}
	for _, tag := range d.Tags {
		if strings.HasPrefix(tag, cloud.ClusterTag("")) && !strings.EqualFold(tag, cloud.ClusterTag(pl.folder.read().UID)) {
			return d, refused(fmt.Sprintf("droplet %d of inventory_file %q has the tag of another cluster, %s", id, name, tag),
				"if that cluster no longer exists, delete the tag at DigitalOcean")
		}
	}
	return d, err
}

// placeBesideImports puts the load balancers, and the pool's future droplets, into the VPC of the imported ones.
func (pl *planner) placeBesideImports(ctx context.Context, pool *inventory.Template) error {
	regions := map[string]string{}
	for i := range pl.imports {
		regions[pl.imports[i].VPC] = pl.imports[i].Region
	}
	if len(regions) > 1 {
		return refused("the inventory's droplets are in several VPCs, and the load balancers can be in only one: "+
			strings.Join(slices.Sorted(maps.Keys(regions)), ", "), "keep the droplets of one VPC in "+pl.shared.InventoryFile())
	}
	t, vpc, region := &pl.template, pl.imports[0].VPC, pl.imports[0].Region
	if pool.Region != region {
		return misused(fmt.Sprintf("droplet_options.region is %s, but the inventory's droplets are in %s", pool.Region, region),
			"set it to "+region)
	}
	isOtherVPC := t.VPC != "" && t.VPC != vpc
	if t.Region != region || isOtherVPC {
		return misused("the load balancers would not be in the VPC of the inventory's droplets", "choose --region "+region+" --vpc "+vpc)
	}
	t.VPC = vpc

	vpcs, err := pl.account.VPCs(ctx)
	if err != nil && !cloud.IsRefused(err, http.StatusForbidden) {
		return err
	}
	isDefault := slices.ContainsFunc(vpcs, func(v cloud.VPC) bool { return v.ID == vpc && v.IsDefault })
	if !isDefault { // the script's keys cannot name a VPC, so naming the default one would make them differ from the pool
		pool.VPC = vpc
	}
	return nil
}

// importRows describes the import for the plan.
func (w *spec) importRows() [][]string {
	if len(w.imports) == 0 {
		return nil
	}
	return [][]string{{"import", fmt.Sprintf("%s of %s into pool %s; they stay open to the old load balancer",
		counted(len(w.imports), "droplet"), w.shared.InventoryFile(), config.OldPool)}}
}

func (w *spec) importIDs() []int64 {
	return lists.Map(w.imports, func(d cloud.Droplet) int64 { return d.ID })
}

// importDroplets gives the inventory's droplets unique names, and requests their import.
func (l *launcher) importDroplets(ctx context.Context, member dialer) error {
	const place = "import"
	if len(l.imports) == 0 {
		return nil
	}
	l.steps.Set(place, "importing "+counted(len(l.imports), "droplet"))
	err := l.retry(ctx, func(error) bool { return true }, func() error { // it fails until the new names are in effect
		return l.account.RenameDuplicates(ctx, l.importIDs(), l.shared.Pools[0].HostnamePrefix)
	})
	if err == nil {
		err = l.requestImport(ctx, member, l.importIDs())
	}
	if err != nil {
		l.steps.Failed(place, explain(err))
		return fmt.Errorf("importing %s: %w", l.shared.InventoryFile(), err)
	}
	l.steps.Done(place, counted(len(l.imports), "droplet"))
	return nil
}

// requestImport skips the droplets that the cluster has already, so it never reopens one.
func (in *invocation) requestImport(ctx context.Context, member dialer, ids []int64) error {
	request := &pb.ImportDropletsRequest{Parent: api.PoolName(config.OldPool), Ids: ids, Untagged: true}
	res, err := call(ctx, member, (*client.Client).ImportDroplets, request, client.Changing)
	if err != nil {
		return err
	}
	return in.markPool(res.GetPool(), servedMark) // its droplets have clients, so a resumed launch must not change it
}

// listOpen returns the hostnames of the open droplets of the script's pool. It fails if the pool lacks a droplet of imported.
func (in *invocation) listOpen(ctx context.Context, member dialer, imported []int64) (open []string, err error) {
	list, err := call(ctx, member, (*client.Client).ListDroplets, &pb.ListDropletsRequest{PageSize: int32(api.MaxDroplets)})
	if err != nil {
		return nil, err
	}
	missing := slices.Clone(imported)
	for _, d := range list.GetDroplets() {
		missing = slices.DeleteFunc(missing, func(id int64) bool { return id == d.GetId() })
		if d.GetOpen() && d.GetPool() == api.PoolName(config.OldPool) {
			open = append(open, d.GetHostname())
		}
	}
	if len(missing) > 0 {
		return nil, refused(fmt.Sprintf("droplet %d was not imported", missing[0]), "see why with `"+in.commandPrefix()+" events`")
	}
	return open, nil
}

// addOpenDroplets records in the outcome what is left of a move from the script.
func (l *launcher) addOpenDroplets(ctx context.Context, member dialer, out *outcome) (err error) {
	name := l.shared.InventoryFile()
	if name == "" {
		return nil
	}
	out.Open, err = l.listOpen(ctx, member, l.importIDs())
	if err == nil && len(out.Open) == 0 && !l.isNew {
		l.steps.ShowNotice(fmt.Sprintf("Only the first launch imports inventory_file. To add droplets, run `%s droplet import %s`.",
			l.commandPrefix(), name))
	}
	return err
}

// showRemainingSteps says how to finish a move from the script.
func (l *launcher) showRemainingSteps(out *outcome) {
	if len(out.Open) == 0 {
		return
	}
	address := strings.Trim(strings.TrimPrefix(out.URL, "http://"), "[]/")
	l.console.Printf("The old load balancer keeps serving. To finish the move:\n"+
		"  1. Test the new address: curl %s\n"+
		"  2. Point your DNS records at %s, and wait until no client uses the old address.\n"+
		"  3. Close the droplets to the old load balancer: doproxy --context %s droplet close\n\n", out.URL, address, out.Context)
}
