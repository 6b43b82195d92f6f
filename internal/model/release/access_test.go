package release_test

import (
	"testing"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

func TestChangedAccess(t *testing.T) {
	for _, tc := range []struct {
		template inventory.Template
		want     string
	}{
		{inventory.Template{Size: "large", Variants: []inventory.Variant{{Name: "a"}, {Name: "b"}}}, ""},
		{inventory.Template{VPC: "other"}, "template.vpc"},
		{inventory.Template{Variants: []inventory.Variant{{VPC: "other"}}}, "template.vpc"},
		{inventory.Template{UserDataSource: "file:/etc/other"}, "template.user_data_source"},
	} {
		if got := release.ChangedAccess(new(inventory.Template), &tc.template); got != tc.want {
			t.Errorf("ChangedAccess(%+v) = %q, want %q", tc.template, got, tc.want)
		}
	}
}
