package launch

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/cli/cloudaccount"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/secret"
)

// planner turns the request into a spec and a plan. It changes nothing at DigitalOcean or in the cluster.
type planner struct {
	clients
	*spec
	probes []*probe // of the load balancers that should be running
}

// prepare joins what the flags, the file and the record say.
func (pl *planner) prepare(ctx context.Context, q *request) error {
	pl.chooseDefaultFile(q)
	pl.file = q.file
	var err error
	if pl.shared, err = config.LoadShared(q.file); err != nil {
		return &cli.Failure{Op: op, Err: err, Exit: cli.ExitUsage}
	}
	if err := pl.loadBackup(ctx, q); err != nil {
		return err
	}
	for _, warning := range pl.shared.Warnings {
		pl.console.Warnf("%s", warning)
	}
	known := pl.folder.read()
	if known.UID == "" && pl.backup == nil { // a conflict must not block a repair or a recovery
		if err := pl.checkConflicts(q.file); err != nil {
			return err
		}
	}
	if fromFile := pl.shared.Settings.LoadBalancers; fromFile != nil && known.UID == "" {
		q.nodes, q.region = cmp.Or(q.nodes, fromFile.Count), cmp.Or(q.region, fromFile.Region)
		q.size, q.image = cmp.Or(q.size, fromFile.Size), cmp.Or(q.image, fromFile.Image)
	}
	w := pl.spec
	w.name, w.nodes, w.adminFrom, w.ports = q.name, q.nodes, q.adminFrom, pl.clientPorts()
	w.project = q.project
	w.allowsOAuth = q.allowsOAuth
	w.template = inventory.Template{Tags: []string{tagOf(q.name)}, IPv6: true}
	if err := pl.chooseTemplate(q); err != nil {
		return err
	}
	ingress := &pl.shared.Settings.Ingress
	w.reserves = len(ingress.ReservedIPs)+len(ingress.DNS) == 0
	if len(q.sshKeys) == 0 {
		q.sshKeys = known.SSHKeys
	}
	w.template.SSHKeys = q.sshKeys
	if pl.shared.DigitalOcean.URL == "" {
		pl.shared.DigitalOcean.URL, pl.shared.DigitalOcean.Allow = known.URL, known.Allow
	}
	if pl.token, err = pl.readToken(q); err != nil {
		return err
	}
	endpoint := cloudaccount.Endpoint{URL: pl.shared.DigitalOcean.URL, Allow: pl.shared.DigitalOcean.Allow}
	pl.account.cloudAccount, err = endpoint.Open(pl.token, pl.ssh.dial, pl.waitThrottled)
	if err != nil {
		return misused(err.Error())
	}
	return nil
}

// chooseTemplate sets the load balancers' region, VPC, size and image: by the flags, then the record, then the file.
func (pl *planner) chooseTemplate(q *request) error {
	w, known := pl.spec, pl.folder.read()
	pools := pl.shared.Template()
	w.template.Region = cmp.Or(q.region, known.Region, pools.Region)
	w.template.VPC = cmp.Or(q.vpc, known.VPC, pools.VPC)
	w.template.Size = cmp.Or(q.size, known.Size, defaultSize)
	w.template.Image = cmp.Or(q.image, known.Image, defaultImage)
	if known.Region != "" && w.template.Region != known.Region {
		return misused(
			fmt.Sprintf("--region %s: the cluster %s is in %s, and a reserved IP cannot leave its region", q.region, q.name, known.Region),
			"omit --region, or choose another --name for a second cluster")
	}
	return nil
}

// readToken returns the DigitalOcean token, which nobody can give as an argument.
func (pl *planner) readToken(q *request) (string, error) {
	const fix = "create one with the scopes in `doproxy help docs/configuration.md#token-scopes`, " +
		"at https://cloud.digitalocean.com/account/api/tokens"
	text, from := pl.local.cli.Getenv(tokenName), tokenName
	if q.tokenFile != "" {
		data, err := os.ReadFile(q.tokenFile)
		if err != nil {
			return "", misused("--token-file: " + err.Error())
		}
		text, from = string(data), q.tokenFile
	}
	if strings.TrimSpace(text) == "" && q.tokenFile == "" {
		if !pl.console.IsInteractive() {
			return "", misused("no DigitalOcean token is set, and there is no terminal to prompt for one",
				"set "+tokenName+", or pass --token-file", fix)
		}
		var err error
		if text, err = pl.console.Secret("DigitalOcean token (not shown): "); err != nil {
			return "", failure(err)
		}
		from = "the input"
	}
	token := secret.TokenIn([]byte(text))
	if !config.IsToken(token) {
		return "", misused(from+" does not contain a DigitalOcean token", fix)
	}
	return token, nil
}

// confirmPlan makes the plan and shows it. Unless this is a dry run, it asks for confirmation and records the request.
func (pl *planner) confirmPlan(ctx context.Context, q *request) (*plan, error) {
	if q.program != "" {
		var err error
		if pl.program, err = loadProgram(q.program); err != nil {
			return nil, err
		}
	}
	if found, isOwn, err := pl.local.ownContext(ctx); err != nil {
		return nil, err
	} else if found != nil && !isOwn {
		return nil, refused("context "+q.name+" already exists and was not created by launch", "choose another --name")
	}
	p, err := pl.planLaunch(ctx, q)
	if err != nil {
		return nil, failure(err)
	}
	if err := pl.checkToken(p); err != nil {
		return nil, err
	}
	if err := pl.chooseProgram(p); err != nil {
		return nil, err
	}
	if err := pl.planCorrection(ctx, q, p); err != nil {
		return nil, failure(err)
	}
	switch pl.rebuilds = p.rebuilds; {
	case pl.backup == nil:
	case !pl.rebuilds:
		pl.console.Noticef("--backup is not used, because the cluster still has its store: to restore it anyway, run `doproxy restore -f %s`",
			q.backup)
		pl.backup = nil
	case !pl.backup.hasSecrets:
		pl.console.Warnf("%s lacks the recovery data of `backup --secrets`: API tokens are lost, and pools with secrets are skipped",
			q.backup)
	}
	pl.explainFile(p)
	if !pl.console.IsJSON() {
		pl.showPlan(p)
		pl.showCorrection(p)
	}
	if err := pl.confirmScript(q.file, q.dropsDirectives || q.isDryRun); err != nil {
		return nil, err
	}
	if q.isDryRun {
		if pl.console.IsJSON() {
			return nil, pl.console.JSON(pl.planJSON(p))
		}
		pl.console.Printf("Nothing was changed.\n")
		return p, nil
	}
	if question := pl.question(q, p); question != "" && !q.isAgreed {
		if err := pl.console.Agree(op, question, "preview with --dry-run, then add --yes"); err != nil {
			return nil, err
		}
	}
	if err := pl.begin(p, q); err != nil {
		return nil, failure(err)
	}
	return p, nil
}

// question returns the prompt that confirms a plan, or "" if it needs none.
func (pl *planner) question(q *request, p *plan) string {
	switch {
	case len(p.lost) > 0:
		return "Delete " + strings.Join(names(p.lost), ", ") + " and recover the cluster?"
	case len(pl.correction.changes) > 0:
		return "Apply these changes?"
	case p.changesAccount(), q.isDefaultFile && pl.isNew:
		return "Create these resources?"
	}
	return ""
}

// planLaunch decides what to do, and rejects what would fail. It changes nothing.
func (pl *planner) planLaunch(ctx context.Context, q *request) (*plan, error) {
	s, err := pl.observe(ctx)
	if err != nil {
		return nil, err
	}
	if err := pl.checkBackup(s); err != nil {
		return nil, err
	}
	if err := pl.discover(ctx, q, s); err != nil {
		return nil, err
	}
	known := pl.folder.read()
	pl.isNew = known.UID == ""
	if err := checkIdentity(q.name, pl.folder.path, &known, s); err != nil {
		return nil, err
	}
	if err := pl.chooseStore(q, s); err != nil {
		return nil, err
	}
	if err := pl.planImport(ctx); err != nil {
		return nil, err
	}
	if known.Region == "" {
		if err := pl.placeBesideMembers(ctx); err != nil {
			return nil, err
		}
	}
	pl.placeContainerPools()
	if pl.template.Region == "" {
		return nil, misused("--region is missing", "choose the region closest to your clients, such as --region nyc3, fra1 or sgp1")
	}
	if !pl.isNew {
		if err := pl.prepareLogin(ctx, q); err != nil {
			return nil, err
		}
		pl.readSettings(ctx, q, s)
	}
	if pl.stored != nil && q.vpc != "" && q.vpc != known.VPC {
		return nil, misused("--vpc "+q.vpc+": new load balancers join the VPC of the existing ones", "omit --vpc")
	}
	p, err := makePlan(pl.spec, &known, s)
	if err != nil {
		return nil, err
	}
	if err := pl.checkStanding(ctx, p); err != nil {
		return nil, err
	}
	if err := pl.checkProjects(ctx); err != nil {
		return nil, err
	}
	if err := pl.checkPlan(ctx, q, p, s); err != nil {
		return nil, err
	}
	if pl.isNew {
		return p, pl.prepareLogin(ctx, q)
	}
	if err := pl.checkRunning(ctx, q, p, s); err != nil {
		return nil, err
	}
	if err := newRecovery(pl.clients, pl.spec).checkStore(ctx, p, p.firewall != nil); err != nil || !p.rebuilds && len(p.lost) == 0 {
		return p, err
	}
	return pl.planRecovery(ctx, q, p, s)
}

// prepareLogin chooses the keys that log in. A new cluster's own key is generated later, once the plan is accepted.
func (pl *planner) prepareLogin(ctx context.Context, q *request) error {
	if len(q.sshKeys) > 0 {
		return pl.ssh.useAgent(ctx)
	}
	if pl.isNew || pl.folder.read().IsDiscovered && !pl.folder.hasLoginKey() {
		return nil
	}
	_, err := pl.ssh.useOwnKey()
	return err
}

// begin makes the folder, and writes down what was asked for.
func (pl *planner) begin(p *plan, q *request) error {
	if err := pl.folder.create(); err != nil {
		return err
	}
	keys := pl.clusterKeys()
	return pl.folder.change(func(r *record) {
		t := &pl.template
		r.ClusterKeys = keys
		r.Region, r.Size, r.Image, r.VPC, r.SSHKeys = t.Region, t.Size, t.Image, t.VPC, q.sshKeys
		r.Nodes = cmp.Or(pl.nodes, len(p.keep)+len(p.create))
		if pl.isNew {
			r.LoadBalancers = cmp.Or(pl.shared.Settings.LoadBalancers, &inventory.LoadBalancers{})
		} else if pl.stored != nil {
			r.LoadBalancers, r.IsManaged = pl.stored, true
		}
		r.HasEtcd = pl.hasEtcd
		r.ReservedIP = cmp.Or(r.ReservedIP, p.address)
		if pl.backup != nil {
			r.LoadBalancers = cmp.Or(pl.backup.settings.LoadBalancers, r.LoadBalancers)
		}
		maps.DeleteFunc(r.Machines, func(name string, m *machineRecord) bool { // lost, and not replaced
			return m.Droplet != 0 && !slices.Contains(slices.Concat(names(p.keep), names(p.lost), p.create), name)
		})
		pl.trackFirstLaunch(r, p)
		r.URL, r.Allow = pl.shared.DigitalOcean.URL, pl.shared.DigitalOcean.Allow
		r.IsUndone, r.IsEmptied = false, false // the cluster lives on, so an earlier undo says nothing about its droplets
	})
}
