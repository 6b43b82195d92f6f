package digitalocean

import (
	"errors"
	"net/http"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
)

const askForTier = "request a higher tier at https://cloud.digitalocean.com/limits"

func TestSizesOfNewAccount(t *testing.T) {
	c := newSimulator(t, dosim.Options{}.AsNewAccount()).client("c1", dosim.DefaultToken)
	const aboveTier = " is above this account's tier: " + askForTier + ", or use a smaller Basic size"
	for size, want := range map[string][]cloud.TemplateFault{
		"s-4vcpu-8gb":  nil,
		"s-8vcpu-16gb": {{Field: "template.size", Message: "s-8vcpu-16gb" + aboveTier}},
		"c-2":          {{Field: "template.size", Message: "c-2" + aboveTier}},
		"huge":         {{Field: "template.size", Message: "DigitalOcean has no size huge: use one such as s-1vcpu-1gb"}},
	} {
		got, err := c.CheckTemplate(t.Context(), inventory.Template{Region: "nyc3", Size: size, Image: "debian-13-x64"})
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", size, diff)
		}
	}
}

func TestCreateAboveTier(t *testing.T) {
	const restricted = "This size is currently restricted, please open a ticket to increase your account tier"
	hidden := newSimulator(t, dosim.Options{}.AsNewAccount())
	listed := newSimulator(t, dosim.Options{})
	fault := dosim.Fault{Kind: dosim.FaultError, Method: http.MethodPost, Path: "/v2/droplets", Status: 422, Message: restricted + "."}
	if _, err := listed.SetFault(t.Context(), fault); err != nil {
		t.Fatal(err)
	}

	want := &cloud.RefusedError{
		Status: 422, ID: "unprocessable_entity", Field: "template.size", Message: restricted + " (for c-2, " + askForTier + ")",
	}
	for name, c := range map[string]*Client{
		"hidden": hidden.client("c1", dosim.DefaultToken), "listed": listed.client("c1", dosim.DefaultToken),
	} {
		template := inventory.Template{Region: "nyc3", Size: "c-2", Image: "debian-13-x64"}
		_, err := c.Create(t.Context(), cloud.CreateRequest{Names: []string{"web-0"}, Pool: "web", Template: template})
		got, _ := errors.AsType[*cloud.RefusedError](err)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("a %s size (-want +got):\n%s", name, diff)
		}
	}
}
