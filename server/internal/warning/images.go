package warning

import (
	"fmt"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// ForAppliedImage warns when a file's image may be older than the running one, whether the file replaces it or not.
func ForAppliedImage(st *inventory.State, requested *inventory.Container, before, next *inventory.Pool) []*pb.PoolWarning {
	if before == nil || before.Template.Container == nil {
		return nil
	}
	warn := func(isDisruptive bool, format string, args ...any) []*pb.PoolWarning {
		return []*pb.PoolWarning{{Field: "template.container.image", Disruptive: isDisruptive, Message: fmt.Sprintf(format, args...)}}
	}
	old, c := before.Template.Container, next.Template.Container
	switch {
	case c == nil:
		return warn(true, "the container is removed, with its secrets: new droplets do not run %s. To prevent this, keep template.container",
			old.Image)
	case requested.Image != c.Image:
		return warn(false, "keeping %s, which was deployed after the file's image. To return to that, run `doproxy deploy %s %s`",
			c.Image, next.Name, requested.Image)
	case c.Digest == old.Digest:
		return nil
	case old.AppliedImage != "":
		return warn(true, "%s replaces %s, which was set by `doproxy deploy`", c.Image, old.Image)
	}
	for _, g := range st.PoolGenerations(next.Name) {
		if earlier := g.Template.Container; earlier != nil && earlier.Digest == c.Digest && !g.Completed.IsZero() {
			return warn(true, "the pool returns from %s to %s, the image of generation %d", old.Image, c.Image, g.Number)
		}
	}
	return nil
}
