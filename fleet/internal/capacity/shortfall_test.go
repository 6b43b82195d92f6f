package capacity

import "testing"

func TestShortfall(t *testing.T) {
	for _, test := range []struct {
		name              string
		lack              shortfall
		missing, reusable int
	}{
		{"a complete pool", shortfall{desired: 3, staying: 3, surplusAbove: 3}, 0, 0},
		{"a surplus", shortfall{desired: 3, staying: 5, surplusAbove: 3}, 0, 0},
		{"scaling out", shortfall{desired: 5, staying: 3, surplusAbove: 5}, 2, 2},
		{"a surge for replacements", shortfall{desired: 4, surge: 2, staying: 4, surplusAbove: 6}, 2, 2},
		{"a canary is new", shortfall{desired: 4, surge: 1, staying: 4, surplusAbove: 4}, 1, 0},
		{"a canary while scaling out", shortfall{desired: 4, surge: 1, staying: 2, surplusAbove: 4}, 3, 2},
		{"a failed region", shortfall{desired: 4, staying: 4, stranded: 2, surplusAbove: 4}, 2, 2},
		{"a worker that has not exited", shortfall{desired: 2, staying: 1, stopping: 1, surplusAbove: 2}, 0, 0},
		{
			"a release that shrinks the pool",
			shortfall{desired: 6, surge: 3, staying: 7, surplusAbove: 9, resize: &resize{desired: 2, updated: 1}}, 1, 1,
		},
		{
			"a release that shrinks the pool, with an updated droplet in a failed region",
			shortfall{desired: 6, surge: 3, staying: 8, stranded: 1, surplusAbove: 9, resize: &resize{desired: 2, updated: 2}}, 1, 1,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := test.lack.missing(); got != test.missing {
				t.Errorf("missing() = %d, want %d", got, test.missing)
			}
			if got := test.lack.reusable(); got != test.reusable {
				t.Errorf("reusable() = %d, want %d", got, test.reusable)
			}
		})
	}
}
