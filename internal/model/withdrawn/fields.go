package withdrawn

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// The kinds of credentials. Their values are stored.
const (
	Secret      = "secret"
	Registry    = "registry"
	SSHKey      = "ssh_key" // without a name, the default keys
	Script      = "script"
	User        = "user"
	Password    = "password"    // of a User
	Certificate = "certificate" // a name in an access rule
)

// RegistryPassword is the name of a Registry credential. No environment variable can have it.
const RegistryPassword = "registry.password"

// Field is a field of a pool that grants access. It holds credentials, or decides who can reach or control a droplet, or both.
type Field struct {
	Path string

	// credentials lists what the field holds, and kinds has the text for each kind of those, in which NAME is the credential's name.
	credentials func(*inventory.State, *inventory.PoolSpec) List
	kinds       map[string]string
	isEncrypted bool // see Credential.IsEncrypted
	isRoot      bool // see Credential.NeedsAdmin

	// Differs compares a field that decides who is root on a droplet, or which networks and firewalls admit it. Only an admin may roll
	// back such a field. It is nil for the others.
	Differs func(a, b *inventory.Template) bool
	// Copy lets a container pool keep such a field when its release is rolled back. It is nil if no container pool can have the field.
	Copy func(to, from *inventory.Template)
}

// Fields is the definition of access. Messages name fields and credentials in this order.
var Fields = []Field{
	{
		Path:        "template.container.secrets",
		credentials: func(_ *inventory.State, spec *inventory.PoolSpec) List { return secretsOf(spec.Template.Container) },
		kinds:       map[string]string{Secret: "secret NAME"},
		isEncrypted: true,
	},
	{
		Path:        "template.container.registry.password",
		credentials: registryPasswordOf,
		kinds:       map[string]string{Registry: "the registry password"},
		isEncrypted: true,
	},
	{
		Path:        "template.container.host_scripts",
		credentials: scriptsOf,
		kinds:       map[string]string{Script: "host script NAME"},
		isRoot:      true,
		Differs:     func(a, b *inventory.Template) bool { return !reflect.DeepEqual(hostScripts(a), hostScripts(b)) },
		Copy:        copyHostScripts,
	},
	{
		Path:        "template.ssh_keys",
		credentials: sshKeysOf,
		kinds:       map[string]string{SSHKey: "SSH key NAME"},
		isRoot:      true,
		Differs:     func(a, b *inventory.Template) bool { return !lists.HaveSameItems(a.SSHKeys, b.SSHKeys) },
		Copy:        func(to, from *inventory.Template) { to.SSHKeys = from.SSHKeys },
	},
	{
		Path:    "template.tags",
		Differs: func(a, b *inventory.Template) bool { return !lists.HaveSameItems(a.Tags, b.Tags) },
		Copy:    func(to, from *inventory.Template) { to.Tags = from.Tags },
	},
	{
		Path:    "template.vpc",
		Differs: compareVariants(func(v inventory.Variant) string { return v.VPC }),
		Copy: func(to, from *inventory.Template) { // a VPC is in one region, and variants have their own
			to.VPC = from.VPC
			to.Region = from.Region
			to.Variants = from.Variants
		},
	},
	{
		Path:    "template.user_data_source",
		Differs: compareVariants(func(v inventory.Variant) string { return string(v.UserDataSource) }),
	},
	{
		Path:        "backend.access",
		credentials: clientsOf,
		kinds:       map[string]string{User: "user NAME", Password: "the password of user NAME", Certificate: "client certificate NAME"},
	},
}

// fieldOf returns the field that holds a kind of credential. It is zero for a kind that only a newer version records.
func fieldOf(kind string) Field {
	for _, field := range Fields {
		if field.kinds[kind] != "" {
			return field
		}
	}
	return Field{}
}

func secretsOf(c *inventory.Container) (all List) {
	if c == nil {
		return nil
	}
	for name, value := range lists.ByKey(c.Secrets) {
		all = append(all, Credential{Kind: Secret, Name: name, value: value})
	}
	return all
}

func registryPasswordOf(_ *inventory.State, spec *inventory.PoolSpec) List {
	c := spec.Template.Container
	if c == nil || c.Registry == nil {
		return nil
	}
	return List{{Kind: Registry, Name: RegistryPassword, value: c.Registry.Password}}.Where(Credential.hasValue)
}

func scriptsOf(_ *inventory.State, spec *inventory.PoolSpec) List {
	scripts := hostScripts(&spec.Template)
	if scripts == nil {
		return nil
	}
	return List{
		{Kind: Script, Name: "setup", value: scripts.Setup},
		{Kind: Script, Name: "shutdown", value: scripts.Shutdown},
	}.Where(Credential.hasValue)
}

func (c Credential) hasValue() bool { return c.value != "" }

func sshKeysOf(st *inventory.State, spec *inventory.PoolSpec) List {
	hasDefaultKeys := st.Settings != nil && len(st.Settings.DefaultSSHKeys()) > 0
	if hasDefaultKeys && len(spec.Template.SSHKeys) == 0 {
		return List{{Kind: SSHKey}}
	}
	return lists.Map(spec.Template.SSHKeys, func(key string) Credential { return Credential{Kind: SSHKey, Name: key} })
}

func clientsOf(_ *inventory.State, spec *inventory.PoolSpec) (all List) {
	for _, rule := range spec.Backend.Access {
		place := " on " + cmp.Or(rule.Path, "/")
		for user, hash := range lists.ByKey(rule.BasicAuth) {
			all = append(all, Credential{Kind: User, Name: user + place}, Credential{Kind: Password, Name: user + place, value: hash})
		}
		for _, name := range rule.ClientCertificates {
			all = append(all, Credential{Kind: Certificate, Name: name + place})
		}
	}
	return all
}

func hostScripts(t *inventory.Template) *inventory.HostScripts {
	if t.Container == nil {
		return nil
	}
	return t.Container.HostScripts
}

func copyHostScripts(to, from *inventory.Template) {
	if to.Container != nil && from.Container != nil {
		to.Container = new(*to.Container)
		to.Container.HostScripts = from.Container.HostScripts
	}
}

// compareVariants returns a function that reports whether the variants of two templates set different values for a field.
func compareVariants(field func(inventory.Variant) string) func(a, b *inventory.Template) bool {
	valuesOf := func(t *inventory.Template) []string {
		values := lists.Set(lists.Map(t.Resolve(), field))
		return slices.DeleteFunc(values, func(value string) bool { return value == "" })
	}
	return func(a, b *inventory.Template) bool { return !slices.Equal(valuesOf(a), valuesOf(b)) }
}
