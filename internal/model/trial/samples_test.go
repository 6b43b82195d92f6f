package trial

import (
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

func TestSamplesOmitOtherRoutes(t *testing.T) {
	p := &inventory.Pool{Shift: &inventory.Shift{Candidate: "green", Weights: inventory.SplitWeights{"blue": 50, "green": 50}}}
	p.Name, p.Backend.Split = "blue", []inventory.SplitTarget{{Pool: "green"}}
	whole := map[int64]inventory.GenerationSample{1: {Requests: 1000}}
	st := new(inventory.State)
	st.Samples.Set("lb-1", &inventory.Samples{Pools: map[string]inventory.PoolSample{
		"blue":  {Generations: whole, Split: map[string]inventory.GenerationSample{"blue": {Requests: 7}, "green": {Requests: 5}}},
		"green": {Generations: whole},
	}})
	if got := ByPool(st, p).byNode["lb-1"].Generations; got[oldKey].Requests != 7 || got[newKey].Requests != 5 {
		t.Errorf("got %v, want 7 requests in the baseline and 5 of the candidate", got)
	}
}
