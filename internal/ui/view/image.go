package view

import (
	"strings"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// ImageName returns a template's container image without a digest, or "" if it has no container.
func ImageName(t *pb.Template) string {
	name, _, _ := strings.Cut(t.GetContainer().GetImage(), "@")
	return name
}

// ImageText returns a template's container image with its abbreviated digest, or "" if it has no container.
func ImageText(t *pb.Template) string {
	return ImageName(t) + inBrackets(longHash.ReplaceAllString(t.GetContainer().GetDigest(), "$1"))
}

// imageLine names a pool's container image, or is empty.
func imageLine(p *pb.Pool) string {
	switch image := ImageText(p.GetTemplate()); {
	case image == "":
		return ""
	case p.GetActiveRollout() != nil:
		return ID(p.GetName()) + ": target image " + image
	default:
		return ID(p.GetName()) + ": image " + image
	}
}
