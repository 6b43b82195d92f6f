package accesslog

import "testing"

func TestHasWholeResponse(t *testing.T) {
	for _, test := range []struct {
		name  string
		entry Entry
		want  bool
	}{
		{"all of its length", Entry{Method: "GET", Status: 200, Bytes: 90, ResponseSize: 90}, true},
		{"a rejection short of its length", Entry{Method: "POST", Status: 401, Bytes: 89, ResponseSize: 90, IsBodyPartial: true}, false},
		{"HEAD", Entry{Method: "HEAD", Status: 200, Bytes: 40, ResponseSize: 90}, true},
		{"not modified", Entry{Method: "GET", Status: 304, Bytes: 40, ResponseSize: 90}, true},
		{"a WebSocket", Entry{Method: "GET", Status: 101, Bytes: 400}, true},
		{"nothing", Entry{Method: "POST", IsBodyPartial: true}, false},
		{"a chunked page", Entry{Method: "GET", Status: 404, Bytes: 90}, false},
		{"a chunked stream after a whole POST", Entry{Method: "POST", Status: 200, Bytes: 90, IsBodyComplete: true}, false},
		{"a gRPC stream", Entry{Method: "POST", Status: 200, Bytes: 90}, false},
		{"a chunked redirect of a POST", Entry{Method: "POST", Status: 302, Bytes: 90, IsBodyComplete: true}, true},
		{"a chunked success before the upload's end", Entry{Method: "PUT", Status: 200, Bytes: 90, IsBodyPartial: true}, true},
	} {
		if got := test.entry.HasWholeResponse(); got != test.want {
			t.Errorf("%s: got %t, want %t", test.name, got, test.want)
		}
	}
}
