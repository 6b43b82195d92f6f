package warning

import (
	"fmt"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// ForAppliedImage warns when a file replaces the running image with one that may be older. caller is the identity that applies it.
func ForAppliedImage(st *inventory.State, caller string, requested *inventory.Container, before, next *inventory.Pool) []*pb.PoolWarning {
	if before == nil || before.Template.Container == nil {
		return nil
	}
	old, c := before.Template.Container, next.Template.Container
	switch {
	case c == nil:
		return imageWarning("the container is removed, with its secrets: new droplets do not run %s. "+
			"To prevent this, keep template.container", old.Image)
	case requested.Image != c.Image, c.Digest == old.Digest:
		return nil
	case old.AppliedImage != "":
		return imageWarning("%s replaces %s, which was set by `doproxy deploy`", c.Image, old.Image)
	}
	for _, g := range st.PoolGenerations(next.Name) {
		if earlier := g.Template.Container; earlier != nil && earlier.Digest == c.Digest && !g.Completed.IsZero() {
			return imageWarning("the pool returns from %s to %s, the image of generation %d", old.Image, c.Image, g.Number)
		}
	}
	return replacedImage(st, caller, before, next)
}

// NoteKeptImage returns a note if a pool keeps a deployed image instead of its file's. That is the usual case, and needs no action.
func NoteKeptImage(requested *inventory.Container, before, next *inventory.Pool) []string {
	c := next.Template.Container
	if before == nil || c == nil || requested.Image == c.Image {
		return nil
	}
	if requested.Image == "" {
		return []string{fmt.Sprintf("keeping %s, because the file names no image", c.Image)}
	}
	return []string{fmt.Sprintf("keeping %s, which was deployed after the file's image", c.Image)}
}

func imageWarning(format string, args ...any) []*pb.PoolWarning {
	return []*pb.PoolWarning{{Field: "template.container.image", Disruptive: true, Message: fmt.Sprintf(format, args...)}}
}
