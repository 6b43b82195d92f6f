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
func (c Credential) Field() string { return fieldOf(c.Kind).Path }

// String names the credential, without its value.
func (c Credential) String() string {
	text := strings.Replace(fieldOf(c.Kind).kinds[c.Kind], "NAME", c.Name, 1)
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
