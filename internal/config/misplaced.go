package config

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/doproxy/doproxy/api/suggest"
	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/inventory"
)

var (
	fileType      = reflect.TypeFor[File]()
	poolType      = reflect.TypeFor[PoolFile]()
	containerType = reflect.TypeFor[inventory.Container]()
)

// anyPool is the path of a pool as seen from the top of a file.
const anyPool = "pools[]"

// poolSynonyms are what other tools call a pool's keys. Several of them are also keys of sections that a first file does not mean.
var poolSynonyms = map[string]string{
	"domain": "hosts", "domains": "hosts", "host": "hosts", "replicas": "min", "count": "min", "droplets": "min",
	"environment": "env", "ports": "port", "healthcheck": "health_path", "health_check": "health_path",
}

// healthKeys are the keys that stand for health_command in a worker pool.
var healthKeys = []string{"healthcheck", "health_check", "health_path"}

// volumeKeys are what other tools call a container's lasting directories.
var volumeKeys = []string{"volumes", "volume", "mounts"}

// storedKeys are the keys of a container that doproxy sets. A backup has them, so they are accepted, but never suggested.
var storedKeys = []string{"digest", "applied_image", "port_detected", "runtime_version"}

// section is a mapping of a file, and the struct that declares its keys.
type section struct {
	path string
	of   reflect.Type
}

func (s section) has(name string) bool {
	_, keys := keysIn(s.of)
	_, ok := keys[name]
	return ok
}

// suggestedKeys returns the keys that users write in s.
func (s section) suggestedKeys() []string {
	names, _ := keysIn(s.of)
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return s.of == containerType && slices.Contains(storedKeys, name) })
}

// children returns the mappings directly below s. Entries of lists are left out, because their keys (name, type, path) say too little.
func (s section) children() (all []section) {
	names, keys := keysIn(s.of)
	for _, name := range names {
		k := keys[name]
		if k.IsStruct() && !k.IsList() && name != "droplet_options" {
			all = append(all, section{join(s.path, name), k.Type})
		}
	}
	return all
}

// homesOf returns the shallowest sections that have a key, among the given ones and those below them.
func homesOf(name string, level ...section) (homes []section) {
	for len(level) > 0 && len(homes) == 0 {
		var next []section
		for _, s := range level {
			if s.has(name) {
				homes = append(homes, s)
			}
			next = append(next, s.children()...)
		}
		level = next
	}
	return homes
}

// pool returns the pool that is being decoded.
func (d *decoder) pool() (pool section, isInPool bool) {
	i := slices.IndexFunc(d.open, func(s section) bool { return s.of == poolType })
	if i < 0 {
		return section{anyPool, poolType}, false
	}
	return d.open[i], true
}

// isWorkerPool reports whether a pool's mapping has worker: true.
func isWorkerPool(pool *yaml.Node) (isWorker bool) {
	pairs(pool, func(k, value *yaml.Node) {
		if name, _ := keyOf(k); name == "worker" {
			isWorker = switches[strings.ToLower(cmp.Or(value.Alias, value).Value)]
		}
	})
	return isWorker
}

// homes returns where a key belongs that the current section lacks. The search widens from that section outwards.
func (d *decoder) homes(name string) []section {
	top := section{"", fileType}
	pool, isInPool := d.pool()
	if d.open[len(d.open)-1] == top {
		if found := homesOf(name, pool); found != nil && d.hasBarePool {
			return found
		}
		return homesOf(name, pool, top)
	}

	for _, s := range slices.Backward(d.open) {
		if found := homesOf(name, s); found != nil && s != top {
			return found
		}
	}
	if top.has(name) {
		return []section{top}
	}
	if !isInPool {
		return nil
	}
	return slices.DeleteFunc(top.children(), func(s section) bool { return !slices.Contains(settingsKeys, s.path) || !s.has(name) })
}

// reportUnknown reports a key that the current section lacks, with its likely spelling or place.
func (d *decoder) reportUnknown(k, value *yaml.Node, name string) {
	here := d.open[len(d.open)-1]
	report := func(message string) { d.addAt(k.Line, join(here.path, showKey(name)), message) }
	if _, isInPool := d.pool(); slices.Contains(volumeKeys, name) && (isInPool || here.of == fileType) {
		report("is not supported, and " + conflict.LocalData("data on disk"))
		return
	}

	meant, homes := d.locate(name, value)
	switch {
	case len(homes) == 0 && here.of == fileType:
		report("unknown key: use one of pools, " + strings.Join(settingsKeys, ", ") + ", or a node setting such as cluster or haproxy")
		return
	case len(homes) == 0:
		report("unknown key: use one of " + strings.Join(here.suggestedKeys(), ", "))
		return
	case homes[0] == here:
		report("unknown key: did you mean " + meant + "?")
	case meant != name:
		report("unknown key: did you mean " + meant + ", " + d.describe(homes) + "?")
	case homes[0].path != anyPool || d.hasPools:
		report("belongs " + d.describe(homes))
	case !d.hasBarePool: // all of its keys are one mistake
		d.hasBarePool = true
		report(`starts a pool, which belongs in a list: put it under pools, and begin it with "- "`)
	}
	d.meant = append(d.meant, join(homes[0].path, meant))
}

// locate returns the key that an unknown one stands for, and the sections that have it. There are none if nothing is similar.
func (d *decoder) locate(name string, value *yaml.Node) (meant string, homes []section) {
	here := d.open[len(d.open)-1]
	for _, other := range []string{name + "s", strings.TrimSuffix(name, "s")} {
		if here.has(other) {
			return other, []section{here}
		}
	}

	pool, isInPool := d.pool()
	mayBeOfPool := isInPool || here.of == fileType
	if mayBeOfPool && name == "image" && !isDropletImage(value.Value) {
		return name, homesOf(name, section{join(pool.path, "template.container"), containerType})
	}
	if isInWorker := isInPool && d.isWorker; isInWorker && slices.Contains(healthKeys, name) {
		return "health_command", homesOf("health_command", pool)
	}
	if isInPool && poolSynonyms[name] != "" {
		return poolSynonyms[name], homesOf(poolSynonyms[name], pool)
	}
	if homes := d.homes(name); len(homes) > 0 {
		return name, homes
	}

	if nearest := suggest.Nearest(name, here.suggestedKeys()); nearest != "" {
		return nearest, []section{here}
	}
	if synonym := poolSynonyms[name]; mayBeOfPool && synonym != "" {
		return synonym, homesOf(synonym, pool)
	}
	return "", nil
}

// describe says where sections are, as seen from the current one.
func (d *decoder) describe(homes []section) string {
	pool, isInPool := d.pool()
	places := make([]string, len(homes))
	for i, home := range homes {
		inPool := strings.TrimPrefix(strings.TrimPrefix(home.path, pool.path), ".")
		isOfPool := isWithin(home.path, pool.path) && home.of != fileType && !slices.Contains(settingsKeys, home.path)
		switch {
		case home.path == anyPool:
			places[i] = "in an entry of pools"
		case home.of == poolType:
			places[i] = "directly in the pool"
		case isOfPool && isInPool:
			places[i] = "under " + inPool
		case isOfPool:
			places[i] = "under " + inPool + " in a pool"
		case home.of == fileType:
			places[i] = "at the top of the file"
		case isInPool:
			places[i] = "under " + home.path + ", at the top of the file"
		default:
			places[i] = "under " + home.path
		}
		if isInPool && !isOfPool && pool.path == "" {
			places[i] += ", with the pool in a list under pools"
		}
	}
	return strings.Join(places, ", or ")
}

// isWithin reports whether a path is that of a section, or below it.
func isWithin(path, section string) bool {
	rest, ok := strings.CutPrefix(path, section)
	return ok && (section == "" || rest == "" || rest[0] == '.' || rest[0] == '[')
}

var poolIndex = lazyregexp.New(`^pools\[\d+\]`)

// isMeant reports whether a misspelled or misplaced key was meant to be at a path, or below it.
func (p *problems) isMeant(path string) bool {
	inAnyPool := poolIndex.ReplaceAllString(path, anyPool)
	return slices.ContainsFunc(p.meant, func(meant string) bool { return isWithin(meant, path) || isWithin(meant, inAnyPool) })
}

// mayBeMisplaced reports whether a key that the file lacks may be explained by an unknown key: one that stands for it, or for a section
// around it.
func (p *problems) mayBeMisplaced(key string) bool {
	inAnyPool := poolIndex.ReplaceAllString(key, anyPool)
	return !p.has(key) && slices.ContainsFunc(p.meant, func(meant string) bool { return isWithin(key, meant) || isWithin(inAnyPool, meant) })
}

var dropletImage = lazyregexp.New(`^\d+$|^[a-z0-9-]+-x(64|32)(-[a-z0-9-]+)?$`)

// isDropletImage reports whether a value looks like an operating system at DigitalOcean, and not like a container image.
func isDropletImage(value string) bool { return dropletImage.MatchString(value) }

// isSinglePool reports whether a YAML document is one pool, as opposed to a list of pools, settings or a doproxy.yml.
func isSinglePool(body *yaml.Node) bool {
	if hasClusterKey(body) {
		return false
	}
	hasPoolKey, hasTopKey := false, false
	names, _ := keysIn(fileType)
	pairs(body, func(k, _ *yaml.Node) {
		name, _ := keyOf(k)
		hasPoolKey = hasPoolKey || homesOf(cmp.Or(poolSynonyms[name], name), section{"", poolType}) != nil
		hasTopKey = hasTopKey || homesOf(name, section{"", fileType}) != nil || suggest.Nearest(name, names) != ""
	})
	return hasPoolKey || !hasTopKey
}
