package warning

import (
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// ForPlainSecrets names the variables and commands that a change gives a secret. The API masks those, but only the pool's secrets are
// encrypted. before may be nil.
func ForPlainSecrets(before, next *inventory.Pool) []*pb.PoolWarning {
	known := plainSecretsOf(before)
	fields := slices.DeleteFunc(plainSecretsOf(next), func(field string) bool { return slices.Contains(known, field) })
	if len(fields) == 0 {
		return nil
	}
	return []*pb.PoolWarning{{Field: "template.container", Message: fmt.Sprintf(
		"what looks like a secret is stored unencrypted in %s. Move it to the pool's secrets: `doproxy secret set %s NAME`",
		strings.Join(fields, ", "), next.Name)}}
}

// plainSecretsOf returns the sorted fields of a pool's container that have a secret although they are not meant to. p may be nil.
func plainSecretsOf(p *inventory.Pool) (fields []string) {
	if p == nil || p.Template.Container == nil {
		return nil
	}
	c := *p.Template.Container
	c.Secrets = nil
	c.HostScripts = nil
	c.Registry = nil
	if c.From != "" { // its variables are those of its source, which gets the warning
		c.Env = nil
	}

	inventory.Template{Container: &c}.WithSecrets(func(field, text string) string {
		if name, isOfContainer := strings.CutPrefix(field, "template.container."); isOfContainer {
			fields = append(fields, name)
		}
		return text
	})
	slices.Sort(fields)
	return slices.Compact(fields)
}
