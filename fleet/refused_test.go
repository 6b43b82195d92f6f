package fleet

import (
	"errors"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/inventory"
)

// refusedCreate is a pool of which one droplet was asked for, with what came of it.
func refusedCreate(t *testing.T, err error) *row {
	r := newRow(t)
	r.in.Facts.List = observe.NewList(r.now, nil)
	r.pool().Desired, r.pool().Template.Image = 1, "debian-12-x64"
	var c Create
	for _, g := range r.plan().Groups {
		for _, c = range g.Creates {
			r.in.Facts.StartCreate(c, noon)
		}
	}
	if len(c.Names) != 1 {
		t.Fatalf("asked for %v", c)
	}
	r.in.Facts.EndCreate(c, answer[[]cloud.Droplet](r.now, r.now, nil, err))
	return r
}

func TestRefusedField(t *testing.T) {
	refused := &cloud.RefusedError{Status: 422, ID: "unprocessable_entity", Message: "invalid image", Field: "template.image"}
	r := refusedCreate(t, refused)
	r.plan()
	if p := r.pool(); p.RefusedField != "template.image" || p.Reason != "invalid image" || p.Failures != 1 {
		t.Errorf("the record says %q %q after %d failures", p.RefusedField, p.Reason, p.Failures)
	}

	// The field is named where the pool's file has it.
	r = refusedCreate(t, refused)
	r.pool().Template.Image, r.pool().Template.Variants = "", []inventory.Variant{{Name: "only", Image: "debian-12-x64"}}
	for d := range r.in.State.Droplets.Values() {
		d.TemplateHash = r.pool().Template.Hashes()[0]
	}
	r.plan()
	if got := r.pool().RefusedField; got != "template.variants[0].image" {
		t.Errorf("the field of a variant is %q", got)
	}

	// A refusal that comes after its template was changed says nothing of the new one.
	r = refusedCreate(t, refused)
	r.pool().Template.Image = "debian-13-x64"
	creates := 0
	for range 2 {
		for _, g := range r.plan().Groups {
			creates += len(g.Creates)
		}
	}
	if p := r.pool(); p.RefusedField != "" || p.Failures != 0 || creates != 1 {
		t.Errorf("the record says %q after %d failures; %d creates", p.RefusedField, p.Failures, creates)
	}
}

func TestRefusedToken(t *testing.T) {
	r := newRow(t)
	r.pool().Desired = 1
	r.in.Facts.EndList(answer[[]cloud.Droplet](r.now, r.now, nil,
		&cloud.RefusedError{Status: 401, ID: "unauthorized", Message: "Unable to authenticate you", Field: inventory.TokenField}))
	r.plan()
	if p := r.pool(); p.RefusedField != inventory.TokenField || p.Reason != "Unable to authenticate you" {
		t.Errorf("the record says %q %q", p.RefusedField, p.Reason)
	}
	if d := r.plan(); len(d.Groups) > 0 {
		t.Errorf("it is written again: %+v", d.Groups)
	}
	r.in.Facts.EndList(answer[[]cloud.Droplet](r.now, r.now, nil, errors.New("timeout"))) // says nothing of the token
	r.plan()
	r.in.Facts.EndList(answer[[]cloud.Droplet](r.now.Add(time.Second), r.now, nil, nil))
	r.plan()
	if p := r.pool(); p.RefusedField != "" || p.Reason != "" {
		t.Errorf("with a good token the record says %q %q", p.RefusedField, p.Reason)
	}
}
