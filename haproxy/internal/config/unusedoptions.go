package config

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"text/template"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/inventory"
)

// A custom template ignores an option if clearing it changes the output of the built-in template, but not its own. The fields of Config
// declare the options with these tags:
//
//	option:"backend.paths"  the key that users set
//	needs:"/https_only"     the option is looked up in a map at run time, by a rule that has this text
//	fix:"/paths"            clients can bypass the option unless a rule has this text, so a template without it is rejected
//	protects:"yes"          ignoring the option exposes something, so the template is rejected
//	ignored:"error"         the template is rejected if its output does not change at all; other options only warn

const templateFix = "copy the rules from the built-in template (`doproxy generate --default-template`)"

// option is one option, with all the fields of a configuration that set it.
type option struct {
	tag    reflect.StructTag
	fields []reflect.Value
	pools  []string
}

func (o *option) String() string {
	switch name := o.tag.Get("option"); len(o.pools) {
	case 0:
		return name
	case 1:
		return name + " of pool " + o.pools[0]
	default:
		return fmt.Sprintf("%s of %d pools", name, len(o.pools))
	}
}

// optionProbe renders a private copy of a configuration with and without each option.
type optionProbe struct {
	cfg     Config
	options []*option
}

// newOptionProbe returns a probe for the options that are set. For the built-in template it has none.
func newOptionProbe(t *template.Template, cfg *Config) *optionProbe {
	p := new(optionProbe)
	if t == nil || t.Lookup(builtinMarker) != nil {
		return p
	}
	small := cfg.withoutServers()
	small.Global.MemoryMiB = 0 // the connection limit follows the buffer size with any template
	if small.MaxHeader <= defaultMaxHeader {
		small.MaxHeader = 0
	}
	for i := range small.Backends {
		servers := cfg.Backends[i].Servers
		if len(servers) == 0 && cfg.Backends[i].TLS != nil { // a template may have that option only in its server lines
			servers = probeServers()
		}
		small.Backends[i].Servers = servers[:min(1, len(servers))]
	}
	if data, err := json.Marshal(small); err != nil || json.Unmarshal(data, &p.cfg) != nil {
		return p
	}
	if !strings.Contains(p.rules(t), "abortonclose") {
		p.mergeAbortOnClose()
	}
	p.collect(reflect.ValueOf(&p.cfg), "")
	for i := range p.cfg.Backends {
		p.collect(reflect.ValueOf(&p.cfg.Backends[i]), p.cfg.Backends[i].Name)
	}
	return p
}

// mergeAbortOnClose replaces the pools' backend.abort_on_close by the default, for a template that never aborts. That template does what
// false asks for, and true is only the default written out.
func (p *optionProbe) mergeAbortOnClose() {
	isNeeded := false
	for i := range p.cfg.Backends {
		b := &p.cfg.Backends[i]
		isNeeded = isNeeded || p.cfg.abortsOnClose(b)
		b.Options.AbortOnClose = nil
	}
	p.cfg.AbortsOnClose = isNeeded
}

func (p *optionProbe) collect(v reflect.Value, pool string) {
	if v = reflect.Indirect(v); v.Kind() != reflect.Struct {
		return
	}
	for f, value := range v.Fields() {
		if !f.IsExported() || value.IsZero() || (value.Kind() == reflect.Slice || value.Kind() == reflect.Map) && value.Len() == 0 {
			continue
		}
		if v.Type() == reflect.TypeFor[inventory.Backend]() {
			f.Tag = optionTag(&f)
		}
		if f.Tag.Get("option") != "" {
			i := slices.IndexFunc(p.options, func(o *option) bool { return o.tag == f.Tag })
			if i < 0 {
				i, p.options = len(p.options), append(p.options, &option{tag: f.Tag})
			}
			o := p.options[i]
			if o.fields = append(o.fields, value); pool != "" {
				o.pools = append(o.pools, pool)
			}
		}
		p.collect(value, pool)
	}
}

// sharedMapName matches the names of the maps that options share. A changed name does not show that a template uses the option.
var sharedMapName = lazyregexp.New(`\.(fast|settings|https)-[0-9a-f]{16}\.map`)

// without renders a template with an option cleared. A template that fails then gives nil, which differs from any output.
func (p *optionProbe) without(t *template.Template, fields ...reflect.Value) []byte {
	if len(fields) == 0 {
		file, _ := RenderValid(t, &p.cfg)
		return file
	}
	defer fields[0].Set(reflect.ValueOf(fields[0].Interface()))
	fields[0].SetZero()
	return p.without(t, fields[1:]...)
}

// checkOptions returns an error for each option that a template must implement, and ignores or lets clients bypass.
func checkOptions(t *template.Template, cfg *Config) error {
	p := newOptionProbe(t, cfg)
	if len(p.options) == 0 {
		return nil
	}

	custom, standard := p.rules(t), p.rules(Builtin)
	var all []error
	for _, o := range p.options {
		switch {
		case p.ignoresRequired(t, o, custom, standard):
			all = append(all, fmt.Errorf("the template ignores %s: %s", o, templateFix))
		case lacks(custom, standard, o.tag.Get("fix")):
			all = append(all, fmt.Errorf("the template lets clients bypass %s: %s", o, templateFix))
		}
	}
	return errors.Join(all...)
}

// ignoresRequired reports whether t ignores an option for which it is rejected.
func (p *optionProbe) ignoresRequired(t *template.Template, o *option, custom, standard string) bool {
	isRequired := o.tag.Get("ignored") == "error"
	isOfOptions := o.tag.Get("json") != "" // one of Backend.Options
	if o.tag.Get("protects") != "" || isRequired && isOfOptions {
		return p.ignores(t, o, custom, standard)
	}
	return isRequired && bytes.Equal(p.without(t), p.without(t, o.fields...))
}

// TemplateWarning names the options of a valid configuration that a custom template ignores. It is empty if there are none.
func TemplateWarning(t *template.Template, cfg Config) string {
	p := newOptionProbe(t, &cfg)
	if len(p.options) == 0 {
		return ""
	}
	custom, standard := p.rules(t), p.rules(Builtin)
	var problems []string
	for _, o := range p.options {
		if p.ignores(t, o, custom, standard) {
			problems = append(problems, "ignores "+o.String())
		}
	}
	if len(problems) == 0 {
		return ""
	}
	return "the custom HAProxy template " + strings.Join(problems, ", ") + ": " + templateFix
}

// PassesProxyHeaders reports whether a custom template ignores Config.StripsByDefault.
func PassesProxyHeaders(t *template.Template, cfg Config) bool {
	p := newOptionProbe(t, &cfg)
	if !p.cfg.StripsByDefault {
		return false
	}
	o := &option{fields: []reflect.Value{reflect.ValueOf(&p.cfg.StripsByDefault).Elem()}}
	return p.ignores(t, o, p.rules(t), p.rules(Builtin))
}

// rules is like without, in a form that only differs if the rules do.
func (p *optionProbe) rules(t *template.Template, cleared ...reflect.Value) string {
	return strings.ToLower(string(sharedMapName.ReplaceAll(p.without(t, cleared...), nil)))
}

// ignores reports whether t ignores an option that the built-in template uses. custom and standard are the rules of the two.
func (p *optionProbe) ignores(t *template.Template, o *option, custom, standard string) bool {
	return p.rules(t, o.fields...) == custom && (lacks(custom, standard, o.tag.Get("needs")) || p.rules(Builtin, o.fields...) != standard)
}

func lacks(custom, standard, text string) bool {
	return strings.Contains(standard, text) && !strings.Contains(custom, text)
}
