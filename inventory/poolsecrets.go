package inventory

import (
	"fmt"
	"maps"
	"slices"

	"github.com/doproxy/doproxy/inventory/schema"
	"github.com/doproxy/doproxy/inventory/secret"
)

var secretOptions = schema.WithTrait[Backend]("secret")

// WithSecrets returns the specification with another text in place of each secret in it: user data, host scripts, passwords of the
// servers that its metrics are read from, and variables, arguments, headers and matched values that are secrets by their name or form. Each
// is what replace returns for the one before and the path of its field. Hashes that stand for secrets are replaced likewise.
func (s PoolSpec) WithSecrets(replace func(field, text string) string) PoolSpec {
	s.Template = s.Template.WithSecrets(replace)
	if s.Autoscaling != nil {
		a := *s.Autoscaling
		a.Metrics = slices.Clone(a.Metrics)
		for i := range a.Metrics {
			a.Metrics[i].URL = secret.Replace(a.Metrics[i].URL, func(password string) string {
				return replace(fmt.Sprintf("autoscaling.metrics[%d].url", i), password)
			})
		}
		s.Autoscaling = &a
	}
	for _, f := range secretOptions {
		switch option := f.In(&s.Backend).Addr().Interface().(type) {
		case *[]Rule:
			*option = withHeaderSecrets(*option, replace)
		case *[]Route:
			*option = withRouteSecrets(*option, replace)
		case *[]AccessRule:
			*option = withPasswordHashes(*option, replace)
		case *map[string]string:
			*option = withSecrets(*option, "backend."+f.Name+".", replace)
		}
	}
	return s
}

// WithSecrets is PoolSpec.WithSecrets for a template.
func (t Template) WithSecrets(replace func(field, text string) string) Template {
	variant := -1
	t = t.WithUserData(func(text string) string {
		field := "template.user_data"
		if variant >= 0 {
			field = VariantField(variant, field)
		}
		variant++
		return replace(field, text)
	})
	if t.Container == nil {
		return t
	}
	c := *t.Container
	t.Container = &c
	c.Env, c.Secrets = withSecrets(c.Env, "template.container.env.", replace), maps.Clone(c.Secrets)
	for name, value := range c.Secrets {
		c.Secrets[name] = replace("template.container.secrets."+name, value)
	}
	c.replaceInCommands(replace)
	if c.HostScripts != nil {
		c.HostScripts = new(*c.HostScripts)
		for name, script := range map[string]*string{"setup": &c.HostScripts.Setup, "shutdown": &c.HostScripts.Shutdown} {
			if *script != "" {
				*script = replace("template.container.host_scripts."+name, *script)
			}
		}
	}
	if c.Registry != nil && c.Registry.Password != "" {
		c.Registry = new(*c.Registry)
		c.Registry.Password = replace("template.container.registry.password", c.Registry.Password)
	}
	return t
}

// replaceInCommands replaces the secrets in the arguments of a container's commands. It changes none of the slices that c had.
func (c *Container) replaceInCommands(replace func(field, text string) string) {
	commands := map[string]*[]string{
		"command": &c.Command, "entrypoint": &c.Entrypoint, "health_command": &c.HealthCommand, "release_command": &c.ReleaseCommand,
	}
	c.Jobs = slices.Clone(c.Jobs)
	for i := range c.Jobs {
		commands[fmt.Sprintf("jobs[%d].command", i)] = &c.Jobs[i].Command
	}

	for name, command := range commands {
		*command = slices.Clone(*command)
		for i, argument := range *command {
			(*command)[i] = secret.Replace(argument, func(text string) string {
				return replace(fmt.Sprintf("template.container.%s[%d]", name, i), text)
			})
		}
	}
}

// withRouteSecrets returns a copy of the routes with the secrets that they match replaced.
func withRouteSecrets(routes []Route, replace func(field, text string) string) []Route {
	routes = slices.Clone(routes)
	for i := range routes {
		routes[i].Match = routes[i].Match.withSecrets(fmt.Sprintf("backend.routes[%d].match.", i), replace)
	}
	return routes
}

// withSecrets returns a copy of the match, which may be nil, with the secrets in its values replaced.
func (m *RequestMatch) withSecrets(path string, replace func(field, text string) string) *RequestMatch {
	if m == nil {
		return nil
	}
	next := *m
	next.Headers = withSecrets(m.Headers, path+"headers.", replace)
	next.HeadersContain = withSecrets(m.HeadersContain, path+"headers_contain.", replace)
	next.Query = withSecrets(m.Query, path+"query.", replace)
	return &next
}

// withSecrets returns texts with others in place of those that are secrets by their name or form.
func withSecrets(texts map[string]string, path string, replace func(field, text string) string) map[string]string {
	texts = maps.Clone(texts)
	for name, value := range texts {
		switch field := path + name; {
		case value == "":
		case secret.IsName(name):
			texts[name] = replace(field, value)
		default:
			texts[name] = secret.Replace(value, func(text string) string { return replace(field, text) })
		}
	}
	return texts
}
