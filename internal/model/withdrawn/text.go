package withdrawn

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
)

// maxNamed is how many credentials one sentence names.
const maxNamed = 5

// Field returns the path of the pool's field that has the credential.
func (c Credential) Field() string {
	switch c.Kind {
	case Secret:
		return "template.container.secrets"
	case Registry:
		return "template.container.registry.password"
	case SSHKey:
		return "template.ssh_keys"
	case Script:
		return "template.container.host_scripts"
	}
	return "backend.access"
}

// String names the credential, without its value.
func (c Credential) String() string {
	text := map[string]string{
		Secret:      "secret " + c.Name,
		Registry:    "the registry password",
		SSHKey:      "SSH key " + c.Name,
		Script:      "host script " + c.Name,
		User:        "user " + c.Name,
		Password:    "the password of user " + c.Name,
		Certificate: "client certificate " + c.Name,
	}[c.Kind]
	switch {
	case c.Kind == SSHKey && c.Name == "":
		return "the default SSH keys"
	case c.IsReplaced:
		return "an earlier version of " + text
	}
	return text
}

// String names the first few credentials.
func (l List) String() string { return prose.List(lists.Map(l, Credential.String), maxNamed) }

// ImageOnlyAdvice says how to return to an older template's image and nothing else. It is empty if the pool has that image. It names
// the digest, because the tag may have moved.
func ImageOnlyAdvice(p *inventory.Pool, older *inventory.Template) string {
	c := older.Container
	if c == nil || p.Template.Container == nil {
		return ""
	}
	if c.From != p.Template.Source() || c.PinnedImage() == p.Template.Container.PinnedImage() {
		return ""
	}

	image := c.Image
	if c.Digest != "" && !strings.Contains(image, "@") {
		image += "@" + c.Digest
	}
	return fmt.Sprintf("run `doproxy deploy %s %s` to restore only the image", cmp.Or(c.From, p.Name), image)
}
