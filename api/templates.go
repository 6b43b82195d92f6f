package api

import (
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func templateFromProto(m *pb.Template) inventory.Template {
	var t inventory.Template
	read(m, &t)
	t.NameVariants()
	return t
}

// hashedTemplate returns a template with hashes in place of its secrets.
func hashedTemplate(meta *inventory.Meta, t inventory.Template) inventory.Template {
	return t.WithSecrets(func(_, text string) string { return meta.HashSecret(text) })
}

func templateToProto(t *inventory.Template) *pb.Template {
	m := new(pb.Template)
	write(t, m)
	return m
}
