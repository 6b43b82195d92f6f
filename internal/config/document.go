package config

import (
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/doproxy/doproxy/inventory"
)

// DefaultPoolFile is the file that `init` writes, and that `apply` and `launch` read if they are given none.
const DefaultPoolFile = "pools.yml"

// DefaultRegion is where `launch` puts a new cluster whose container pools name no region, such as those that `init` writes.
const DefaultRegion = "nyc3"

// Document is what a file of `doproxy apply -f` says.
type Document struct {
	Pools []Pool
	// Settings are nil if the file has none. HasLimits and HasIngress say which it has:
	// the other is zero because nothing was said.
	Settings              *inventory.Settings
	HasLimits, HasIngress bool
	// ClearsReservedIPs reports that the file says "reserved_ips: []", which also removes pinned addresses.
	ClearsReservedIPs bool
	// Warnings are for the operator to read; nothing is broken.
	Warnings []string
	// Backup is nil for a file that is no backup.
	Backup *Backup

	recoveryData string
	maintenance  []savedMaintenance
	locks        []savedLock
	routing      []savedRouting
	nodeSettings string
	certificates *certificatesFile // nil unless it is a backup with secrets of a cluster with HTTPS
}

// ParseDocument reads a file of `doproxy apply -f`: YAML documents that are each
// one pool, a mapping with pools or settings, or a whole doproxy.yml.
// Files that it names are looked for from the folder of file. The error joins
// an *Error for each thing that is wrong.
func ParseDocument(file string, data []byte) (*Document, error) {
	return parseDocument(file, data, workstation())
}

func parseDocument(file string, data []byte, w world) (*Document, error) {
	return parseWithSources(file, data, w, Sources{})
}

// sectionSource returns the key of a section of the settings among the sources. No pool has such a name.
func sectionSource(section string) string { return section + ":" }

// parseWithSources also fills sources, by pool name and by sectionSource.
func parseWithSources(file string, data []byte, w world, sources Sources) (*Document, error) {
	p := newProblems(file)
	abs, err := filepath.Abs(file)
	if err != nil {
		return nil, &Error{File: file, Message: "cannot be resolved to an absolute path: " + err.Error()}
	}
	bodies := documents(p, data)
	if err := p.err(); err != nil {
		return nil, err
	}
	out := &Document{Backup: backupOf(data)}
	names := make(map[string]int) // line of each pool's
	said := make(map[string]int)  // line of each of settingsKeys
	for _, body := range bodies {
		if p.isFull() || len(out.Pools) > inventory.MaxPools {
			break
		}
		// Each document has its own keys, all of them go into one list of errors.
		p.lines, p.begin = map[string]int{"": body.Line}, len(p.errors)
		p.meant = nil
		r := &resolver{problems: p, world: w, file: &File{}, dir: filepath.Dir(abs)}
		if body.Kind != yaml.MappingNode {
			decode(p, body, &PoolFile{}) // says what it should be
			continue
		}
		out.takeBackupKeys(p, body, data)
		var pools []Pool
		at := func(int) string { return "" }
		if !isSinglePool(body) {
			r.readTexts(decode(p, body, r.file))
			pools = r.pools()
			at = func(i int) string { return index("pools", i) }
			out.addSettings(r, said, sources)
		} else {
			var f PoolFile
			r.readTexts(decode(p, body, &f))
			pools = []Pool{r.pool(&f, func(field string) string { return field })}
		}
		sources.addPools(p, names, pools, at)
		out.Pools = append(out.Pools, pools...)
	}
	if len(out.Pools) > inventory.MaxPools {
		p.addAt(0, "", tooManyPools)
	}
	if len(out.Pools) == 0 && out.Settings == nil && len(p.errors) == 0 {
		p.addAt(0, "", "contains nothing to apply: add a pool (starting with name:), limits: or ingress:")
	}
	if err := p.err(); err != nil {
		return nil, err
	}
	out.Warnings = p.warnings
	return out, nil
}

// takeBackupKeys moves the keys that only backups have from one YAML document of data into d.
func (d *Document) takeBackupKeys(p *problems, body *yaml.Node, data []byte) {
	if b := takeKey[Backup](p, body, backupKey); b != nil {
		b.Nodes = nodesOf(data)
		d.Backup = b
	}
	if f := takeKey[certificatesFile](p, body, certificatesKey); f != nil {
		d.certificates = f
	}
	d.maintenance = append(d.maintenance, takeMaintenance(p, body)...)
	d.locks = append(d.locks, takeLocks(p, body)...)
	d.routing = append(d.routing, takeRouting(p, body)...)
	if text := takeKey[string](p, body, recoveryKey); text != nil {
		d.recoveryData = *text
	}
	if text := takeKey[string](p, body, nodeSettingsKey); text != nil {
		d.nodeSettings = *text
	}
}

// addPools records where the current YAML document declares its pools, and reports a name that is in names already.
func (s Sources) addPools(p *problems, names map[string]int, pools []Pool, at func(int) string) {
	for i := range pools {
		if name := pools[i].Name; name != "" {
			p.isTaken(names, name, join(at(i), "name"))
			s[name] = poolSource{&problems{file: p.file, lines: p.lines}, at(i)}
		}
	}
}

// addSettings adds the settings of one YAML document; said has those of the ones
// before.
func (d *Document) addSettings(r *resolver, said map[string]int, sources Sources) {
	for _, key := range settingsKeys {
		if r.has(key) {
			r.isRepeated(said, key, key, r.line(key))
			sources[sectionSource(key)] = poolSource{document: &problems{file: r.problems.file, lines: r.lines}}
		}
	}
	s := r.settings()
	if s == nil {
		return
	}
	if d.Settings == nil {
		d.Settings = &inventory.Settings{}
	}
	if r.has("limits") {
		d.Settings.Limits, d.HasLimits = s.Limits, true
	}
	if r.has("ingress") {
		d.Settings.Ingress, d.HasIngress = s.Ingress, true
		r.warnOfExampleEmail(s.Ingress.HTTPS)
		d.ClearsReservedIPs = s.Ingress.ReservedIPs != nil && len(s.Ingress.ReservedIPs) == 0
	}
	if r.has("notifications") {
		d.Settings.Notifications = s.Notifications
	}
	if r.has("backups") {
		d.Settings.Backups = s.Backups
	}
	if r.has("firewalls") {
		d.Settings.Firewalls = s.Firewalls
	}
	if r.has("load_balancers") {
		d.Settings.LoadBalancers = s.LoadBalancers
	}
	if r.has("defaults") {
		d.Settings.Defaults = s.Defaults
	}
}

// warnOfExampleEmail warns of a contact that Let's Encrypt rejects. It is no error, because the account is then created without one.
func (r *resolver) warnOfExampleEmail(https *inventory.HTTPS) {
	if https != nil && inventory.IsExampleEmail(https.Email) &&
		slices.Contains([]string{"", inventory.LetsEncrypt, inventory.LetsEncryptStaging}, https.Directory) {
		r.warnf("ingress.https.email", "is %s, which Let's Encrypt rejects, so the account gets no contact: "+
			"remove the key (`https: {}` is enough), or give a real address", https.Email)
	}
}

// clusterKeys are the keys of a doproxy.yml that are the cluster's.
var clusterKeys = append([]string{"pools", "droplet_options"}, settingsKeys...)

// HasClusterKey says whether a doproxy.yml has something for the cluster, which `doproxy apply` takes.
func HasClusterKey(data []byte) bool {
	return slices.ContainsFunc(documents(newProblems(""), data), hasClusterKey)
}

func hasClusterKey(body *yaml.Node) bool {
	return body.Kind == yaml.MappingNode && slices.ContainsFunc(clusterKeys, func(key string) bool { return hasKey(body, key) })
}

func hasKey(n *yaml.Node, key string) (has bool) {
	pairs(n, func(k, _ *yaml.Node) {
		name, ok := keyOf(k)
		has = has || ok && name == key
	})
	return has
}
