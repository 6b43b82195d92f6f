package config

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/config/envfile"
	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/inventory"
)

func (r *resolver) pools() []Pool {
	out := make([]Pool, 0, len(r.file.Pools))
	seen := make(map[string]int)
	prefixes := make(map[string]string)
	for i := range r.file.Pools {
		at := index("pools", i)
		p := r.pool(&r.file.Pools[i], func(field string) string { return join(at, field) })
		out = append(out, p)
		if p.Name == "" {
			continue
		}
		if r.isTaken(seen, p.Name, join(at, "name")) {
			continue
		}
		if other, twice := prefixes[p.HostnamePrefix]; twice {
			r.addf(join(at, "hostname_prefix"), "%s is already used by pool %s: choose another so that droplet names are unique",
				show(p.HostnamePrefix), other)
		}
		prefixes[p.HostnamePrefix] = p.Name
	}
	if old, ok := r.oldPool(); ok {
		out = append(out, old)
	}
	return out
}

// begin implements beginner.
func (f *PoolFile) begin() { f.Max = DefaultMax }

// pool checks a pool by the API's rules. at returns the key under which the file has a field of f.
func (r *resolver) pool(f *PoolFile, at func(field string) string) Pool {
	p := Pool{PoolSpec: f.PoolSpec, DesiredSet: f.Desired != nil, Desired: f.Min}
	r.plainUserData(at("template.user_data"), &p.Template.UserData)
	for i := range p.Template.Variants {
		r.plainUserData(at(index("template.variants", i)+".user_data"), &p.Template.Variants[i].UserData)
	}
	found := r.poolViolations(&p.PoolSpec, at)
	if f.Desired != nil {
		p.Desired = *f.Desired
		found = append(found, api.DesiredViolations(&p.PoolSpec, p.Desired)...)
	}
	if p.Members != nil && r.has(at("max")) {
		r.addf(at("max"), "%d does not apply to a pool with members: remove it", p.Max)
	}
	isKindKnown := r.checkKind(&p.PoolSpec, at)
	for _, v := range found {
		if !isKindKnown && (strings.HasPrefix(v.Field, "template") || v.Field == "worker") {
			continue
		}
		if r.isAboutDroppedOption(at(v.Field)) {
			continue
		}
		if v.Field == "name" && f.Name == "" {
			v.Fix = "is not set: use a name such as web"
		}
		r.violation(at(v.Field), v)
	}
	p.Normalize()
	p.HostnamePrefix = or(p.HostnamePrefix, p.Name)
	r.warnUnused(&p.PoolSpec, at)
	return p
}

// poolViolations returns the API's violations of a pool, except that of an image which the file may omit.
func (r *resolver) poolViolations(p *inventory.PoolSpec, at func(field string) string) []inventory.Violation {
	const image = "template.container.image"
	found := api.PoolViolations(p, func(field string) bool { return r.has(at(field)) })
	if !r.mayOmitImage || r.has(at(image)) {
		return found
	}
	return slices.DeleteFunc(found, func(v inventory.Violation) bool { return v.Field == image })
}

var ruleTimeout = lazyregexp.New(`^(.*\brules\[\d+\])\.timeout$`)

// isAboutDroppedOption reports whether a violation says that a rule has no option, while the rule has one with an error of its own.
func (r *resolver) isAboutDroppedOption(key string) bool {
	rule := ruleTimeout.FindStringSubmatch(key)
	if rule == nil || r.has(key) {
		return false
	}
	for _, e := range r.errors[r.begin:] {
		if isWithin(e.Key, rule[1]) {
			return true
		}
	}
	return false
}

// checkKind returns whether it is clear what a pool runs: a container, user data or members. If not, the rules for another kind of pool
// would add errors to the one that is reported here or by the decoder.
func (r *resolver) checkKind(p *inventory.PoolSpec, at func(field string) string) (isKnown bool) {
	t := &p.Template
	// The decoder drops a section that has an error.
	isIntended := func(field string) bool { return r.has(at(field)) || r.isMeant(at(field)) }

	switch {
	case p.Members != nil, r.has("droplet_options"):
		return true
	case isIntended("members"):
		return false
	case t.Container != nil:
		return true
	case isIntended("template.container"):
		return false
	case !r.has(at("template")) && !r.isMeant(at("template.image")):
		r.addf(at("template"), "is missing: say what the droplets run, such as `template: {container: {image: nginx}}`")
		return false
	case hasContainerImage(t) && r.has(at("template.image")):
		r.addf(at("template.image"), "%s belongs under template.container: here, image is the droplets' operating system, such as %s",
			show(t.Image), inventory.DefaultContainerImage)
		return false
	}
	return true
}

// hasContainerImage reports whether a template without a container is invalid, and its image is probably meant to be a container's.
func hasContainerImage(t *inventory.Template) bool {
	if _, isReference := inventory.ParseImage(t.Image); !isReference || isDropletImage(t.Image) {
		return false
	}
	// A name such as nginx could be a slug too.
	hasOnlyImage := t.Size == "" && len(t.Variants) == 0 && t.UserData == "" && t.UserDataSource == ""
	return hasOnlyImage || strings.ContainsAny(t.Image, ":/")
}

// plainUserData gives user data that stands in the file itself the form that DigitalOcean takes.
func (r *resolver) plainUserData(key string, text *string) {
	if r.fileKeys[key] == "" {
		*text = r.userData(key, "", *text)
	}
}

// readTexts reads the files that have texts in place of this one.
func (r *resolver) readTexts(texts []namedText) {
	r.fileKeys = map[string]string{}
	for _, t := range texts {
		switch {
		case t.file == "":
			continue
		case r.has(t.field + "_source"):
			r.addf(t.field+"_source", "conflicts with %s: set only one", t.key[strings.LastIndex(t.key, ".")+1:])
		case strings.HasSuffix(t.field, ".env"): // env overrides env_file, as in Docker Compose
			if variables := r.envFile(t.key, t.file, envfile.Parse); variables != nil {
				maps.Copy(variables, *t.variables)
				*t.variables = variables
			}
		case t.variables != nil && len(*t.variables) == 0:
			*t.variables = r.envFile(t.key, t.file, envfile.ParseSecrets)
		case t.variables != nil, *t.text != "":
			r.addf(t.key, "%s conflicts with %s: set only one", show(t.file), t.field[strings.LastIndex(t.field, ".")+1:])
		case strings.HasSuffix(t.field, "user_data"):
			*t.text = r.userDataFile(t.key, t.file)
		default:
			data, _ := r.contents(t.key, t.file)
			*t.text = string(data)
		}
		r.fileKeys[t.field] = t.key
	}
}

// envFile returns the variables in the file that a key names.
func (r *resolver) envFile(key, name string, parse func([]byte) (map[string]string, []string, error)) map[string]string {
	data, ok := r.contents(key, name)
	variables, warnings, err := parse(data)
	switch {
	case !ok:
	case errors.Is(err, envfile.ErrEmpty):
		r.addf(key, "%s: %v%s", show(r.path(name)), err, storedSecretFix(key))
	case err != nil:
		r.addf(key, "%s: %v", show(r.path(name)), err)
	}
	for _, warning := range warnings {
		r.warnf(key, "%s: %s", show(r.path(name)), warning)
	}
	return variables
}

// warnUnused warns of what a pool says of its variants without effect.
func (r *resolver) warnUnused(p *inventory.PoolSpec, at func(field string) string) {
	placement := p.Policy.WithDefaults().Placement
	if len(p.Template.Variants) < 2 && p.Policy.Placement != "" {
		r.warnf(at("policy.placement"), "%s has no effect, because the template has fewer than two variants", show(placement))
		return
	}
	for i, v := range p.Template.Variants {
		if v.Share > 0 && placement != inventory.PlaceByShares {
			r.warnf(at(join(index("template.variants", i), "share")), "%s has no effect, because policy.placement is %s: set that to %s",
				api.Quote(v.Share), placement, inventory.PlaceByShares)
		}
	}
}
