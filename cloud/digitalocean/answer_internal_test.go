package digitalocean

import (
	"encoding/json"
	"strings"
	"testing"
)

// TestPageThatIsCutOff: no beginning of a page is a page, and an entry of a wrong type spoils no other.
func TestPageThatIsCutOff(t *testing.T) {
	const page = `{"meta": {"total": 3}, "droplets": [{"id": 1}, {"id": "two", "name": "b"}, {"id": 3}], "links": {}}`
	for n := range len(page) {
		if all, _, err := readPage[droplet](json.NewDecoder(strings.NewReader(page[:n])), "droplets"); err == nil {
			t.Errorf("%s is read as %v", page[:n], all)
		}
	}
	all, meta, err := readPage[droplet](json.NewDecoder(strings.NewReader(page)), "droplets")
	if err != nil || meta.Total != 3 || len(all) != 3 || all[1].err == nil || all[1].value.Name != "b" || all[2].value.ID != 3 {
		t.Errorf("got %+v, %v, %v", all, meta, err)
	}
}
