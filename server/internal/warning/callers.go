package warning

import (
	"fmt"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// ForEndedMaintenance warns when a file unsets backend.maintenance.enabled, unless its caller is known to have set it. before is nil for
// a new pool.
func ForEndedMaintenance(caller string, before, next *inventory.Pool) []*pb.PoolWarning {
	if before == nil || !before.Backend.EnablesMaintenance() || next.Backend.EnablesMaintenance() {
		return nil
	}

	subject := "maintenance"
	switch author := before.SetBy.Maintenance; author {
	case "":
	case caller:
		return nil
	default:
		subject = fmt.Sprintf("the maintenance that %s began", author)
	}
	effect := "clients reach the application again"
	if next.ManualMaintenance != nil {
		effect += " after `doproxy maintenance off " + next.Name + "`"
	}
	return []*pb.PoolWarning{{Field: "backend.maintenance.enabled", Disruptive: true, Message: "this change ends " + subject +
		", so " + effect + ". To prevent this, set backend.maintenance.enabled to true"}}
}

// NoteKeptMaintenance says that a change leaves a pool in the maintenance that a command began.
func NoteKeptMaintenance(next *inventory.Pool) []string {
	if next.ManualMaintenance == nil {
		return nil
	}
	return []string{fmt.Sprintf("the pool stays in maintenance, %s. To end it, run `doproxy maintenance off %s`",
		next.ManualMaintenance, next.Name)}
}

// replacedImage warns when a file replaces the image that another caller set. Both pools have a container, with different digests.
func replacedImage(st *inventory.State, caller string, before, next *inventory.Pool) []*pb.PoolWarning {
	author, isForgotten := findImageAuthor(st, before)
	var origin string
	switch {
	case isForgotten:
		origin = "which is older than the release history"
	case author == "", author == caller:
		return nil
	default:
		origin = "which " + author + " set"
	}

	old := before.Template.Container.Image
	return imageWarning("%s replaces %s, %s. To prevent this, set template.container.image to %[2]s",
		next.Template.Container.Image, old, origin)
}

// findImageAuthor returns who set a pool's image, or "" if that is unknown. If the pool does not record it, the history is searched.
// isForgotten means that the history no longer reaches back to that release.
func findImageAuthor(st *inventory.State, p *inventory.Pool) (author string, isForgotten bool) {
	digest := p.Template.Container.Digest
	if p.SetBy.ImageDigest == digest {
		return p.SetBy.Image, false
	}

	hasImage := func(g *inventory.Generation) bool {
		return g.Template.Container != nil && g.Template.Container.Digest == digest
	}
	history := st.PoolGenerations(p.Name) // the newest first
	for i, g := range history {
		if !hasImage(g) || g.Trigger == inventory.TriggerRevert {
			continue
		}
		isOldest := i == len(history)-1
		switch {
		case isOldest && g.Number > 1:
			return "", true
		case !isOldest && hasImage(history[i+1]): // it changed something else
		case g.Cause == nil:
			return "", false
		default:
			return g.Cause.Identity, false
		}
	}
	return "", len(history) > 0
}
