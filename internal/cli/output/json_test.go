package output

import (
	"encoding/json"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/durationpb"
)

// Programs may read durations with protojson, which takes no more than nine decimals.
func TestDurationsAreReadable(t *testing.T) {
	for _, d := range []time.Duration{0, time.Nanosecond, 4251927829, 100 * time.Second, 90 * time.Minute, -1500 * time.Millisecond} {
		text, err := json.Marshal(seconds(durationpb.New(d)))
		if err != nil {
			t.Fatal(err)
		}
		got := new(durationpb.Duration)
		if err := protojson.Unmarshal(text, got); err != nil || got.AsDuration() != d {
			t.Errorf("%s is %s, which is read as %s: %v", d, text, got.AsDuration(), err)
		}
	}
}
