package config

import (
	"bytes"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/inventory"
)

// What follows makes DOProxy's own doproxy.yml work: its keys define the first
// pool and HAProxy's files.

// OldPool is the name of the pool that DOProxy's keys define.
const OldPool = "web"

// isOldForm says that the file is DOProxy's: it defines its pool as of 2015.
func (r *resolver) isOldForm() bool { return r.has("droplet_options") }

// oldPool is the pool of droplet_options, ssh_key_ids and userdata_file.
func (r *resolver) oldPool() (Pool, bool) {
	f := r.file
	keys := []string{"droplet_options", "ssh_key_ids", "userdata_file"}
	if !slices.ContainsFunc(keys, r.has) {
		return Pool{}, false
	}
	if r.has("pools") {
		for _, k := range keys {
			if r.has(k) {
				r.addf(k, "defines a pool, but pools is also set: move it to pools[0]")
			}
		}
		return Pool{}, false
	}
	if !r.has("droplet_options") {
		r.addf(firstOf(keys, r.has), "requires droplet_options: set droplet_options, or use pools instead")
		return Pool{}, false
	}
	o := f.DropletOptions
	if o.HostnamePrefix == "" {
		r.addf("droplet_options.hostname_prefix", "is not set: use a value such as auto-nginx")
	}
	pool := &PoolFile{PoolSpec: inventory.PoolSpec{
		Name: OldPool, HostnamePrefix: o.HostnamePrefix, Max: DefaultMax,
		Template: inventory.Template{Region: o.Region, Size: o.Size, Image: o.Image, SSHKeys: f.SSHKeyIDs},
	}}
	r.readTexts([]namedText{{key: "userdata_file", file: f.UserdataFile, field: oldKey("template.user_data"), text: &pool.Template.UserData}})
	return r.pool(pool, oldKey), true
}

// oldKey is the key of DOProxy's for a field of PoolFile.
func oldKey(field string) string {
	field = strings.TrimPrefix(field, "template.")
	if rest, ok := strings.CutPrefix(field, "ssh_keys"); ok {
		return "ssh_key_ids" + rest
	}
	if field == "user_data_file" {
		return "userdata_file"
	}
	return "droplet_options." + field
}

func firstOf(keys []string, has func(string) bool) string {
	i := slices.IndexFunc(keys, has)
	return keys[max(i, 0)]
}

// oldConfigFile is where DOProxy copied HAProxy's configuration to: the file
// haproxy_cfg_file in the folder haproxy_cfg_path.
func (r *resolver) oldConfigFile() string {
	f := r.file
	if f.HAProxyCfgPath == "" && f.HAProxyCfgFile == "" {
		return ""
	}
	if f.HAProxy.ConfigFile != "" {
		key := firstOf([]string{"haproxy_cfg_file", "haproxy_cfg_path"}, r.has)
		r.addf(key, "duplicates haproxy.config_file: remove it")
		return ""
	}
	if filepath.IsAbs(f.HAProxyCfgFile) && f.HAProxyCfgPath == "" {
		return f.HAProxyCfgFile
	}
	return filepath.Join(or(f.HAProxyCfgPath, "/etc/haproxy"), or(f.HAProxyCfgFile, "haproxy.cfg"))
}

// template is the name of the operator's own template, or empty. One in ERB
// cannot be run: in the old key it is passed over with a warning, so that an
// old file goes on working, in the new key it is an error.
func (r *resolver) template() string {
	f := r.file
	key, name := "haproxy.template", f.HAProxy.Template
	old := name == ""
	if old {
		key, name = "haproxy_template_file", f.HAProxyTemplateFile
	} else if f.HAProxyTemplateFile != "" {
		r.addf("haproxy_template_file", "%s conflicts with haproxy.template: remove it", show(f.HAProxyTemplateFile))
		return ""
	}
	if name == "" {
		return ""
	}
	const fix = "port your changes to a Go template (`doproxy help docs/haproxy-template.md`)"
	if old && filepath.Ext(name) == ".erb" {
		r.warnf(key, "%s is a DOProxy ERB template, which is not supported, so the built-in template is used: %s, set haproxy.template to "+
			"it and remove this key", show(name), fix)
		return ""
	}
	text, ok := r.contents(key, name)
	if !ok {
		return ""
	}
	if bytes.Contains(text, []byte("<%")) {
		if old {
			r.warnf(key, "%s is a DOProxy ERB template, which is not supported, so the built-in template is used: %s, set haproxy.template "+
				"to it and remove this key", show(name), fix)
			return ""
		}
		r.addf(key, "%s is a DOProxy ERB template, which is not supported: %s", show(name), fix)
		return ""
	}
	return r.path(name)
}

// oldInventory is DOProxy's inventory file and the droplets in it that the agent
// imports by itself: those of a file of DOProxy's own. Elsewhere it is not said which
// pool they belong to, so one that lists droplets is worth a warning.
func (r *resolver) oldInventory() (path string, ids []int64) {
	name := r.file.InventoryFile
	if name == "" {
		return "", nil
	}
	path = r.path(name)
	data, err := r.readFile(path)
	if err != nil {
		return path, nil // DOProxy made it with the first droplet
	}
	ids, err = ParseInventory(path, data)
	switch {
	case err != nil:
		r.warnf("inventory_file", "%s cannot be imported: %v", show(name), err)
	case len(ids) > 0 && !r.isOldForm():
		r.warnf("inventory_file", "%s lists droplets: import them once with `doproxy droplet import %s`, then remove this key", show(name), path)
		ids = nil
	}
	return path, ids
}

// ParseInventory reads DOProxy's inventory file: the id of a droplet a line.
// Blank lines and lines that begin with # are passed over. The error joins an
// *Error for each line that is wrong.
func ParseInventory(file string, data []byte) ([]int64, error) {
	p := newProblems(file)
	var ids []int64
	lines := make(map[int64]int)
	n := 0
	for line := range strings.Lines(withoutBOM(data)) {
		n++
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		id, err := strconv.ParseInt(line, 10, 64)
		if err != nil || id <= 0 {
			p.addAt(n, "", show(line)+" is not a droplet ID: put one ID on each line, such as 4202645")
			continue
		}
		if first, twice := lines[id]; twice {
			p.addAt(n, "", strconv.FormatInt(id, 10)+" is a duplicate of line "+strconv.Itoa(first)+": remove one")
			continue
		}
		lines[id] = n
		ids = append(ids, id)
	}
	if err := p.err(); err != nil {
		return nil, err
	}
	return ids, nil
}
