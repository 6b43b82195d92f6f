package prometheus

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestQuery(t *testing.T) {
	for _, test := range []struct{ name, answer, wrong string }{
		{"scalar", `{"status":"success","data":{"resultType":"scalar","result":[1435781451.781,"42.5"]}}`, ""},
		{"vector of one", `{"status":"success","data":{"resultType":"vector","result":[{"metric":{"job":"a"},"value":[1435781451.781,"42.5"]}]}}`, ""},
		{"vector of two", `{"status":"success","data":{"resultType":"vector","result":[{"value":[1,"1"]},{"value":[1,"2"]}]}}`, "2 numbers, not one"},
		{"nothing", `{"status":"success","data":{"resultType":"vector","result":[]}}`, "or vector(0)"},
		{"matrix", `{"status":"success","data":{"resultType":"matrix","result":[]}}`, "matrix"},
		{"no number", `{"status":"success","data":{"resultType":"scalar","result":[1,"NaN"]}}`, "NaN"},
		{"error code", `{"status":"success","data":{"resultType":"scalar","result":[1,"-1"]}}`, "clamp_min"},
		{"refused", `{"status":"error","errorType":"bad_data","error":"parse error: unexpected end of input"}`, "parse error"},
		{"not Prometheus", `<html>`, "not a Prometheus response"},
		{"empty", `{}`, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/prefix/api/v1/query" || r.URL.Query().Get("query") != "sum(up)" {
					t.Errorf("asked for %s", r.URL)
				}
				_, _ = io.WriteString(w, test.answer)
			}))
			defer server.Close()
			got, err := Client{}.Query(t.Context(), server.URL+"/prefix/", "sum(up)")
			switch {
			case test.name == "empty":
				if err == nil {
					t.Errorf("an empty answer is %v", got)
				}
			case test.wrong == "" && (err != nil || got != 42.5):
				t.Errorf("%v, %v", got, err)
			case test.wrong != "" && (err == nil || !strings.Contains(err.Error(), test.wrong)):
				t.Errorf("%v, %v; want an error with %q", got, err, test.wrong)
			}
		})
	}
}

func TestCredentials(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, password, _ := r.BasicAuth()
		if name != "ci" || password != "geheim" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		_, _ = io.WriteString(w, `{"status":"success","data":{"resultType":"scalar","result":[1,"7"]}}`)
	}))
	defer server.Close()
	known, err := ParseCredentials("# of the servers\nmachine 127.0.0.1 login ci password geheim\n\nmachine other login a password b\n")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := (Client{Credentials: known}).Query(t.Context(), server.URL, "up"); err != nil || got != 7 {
		t.Errorf("with credentials: %v, %v", got, err)
	}
	_, err = Client{Credentials: known}.Query(t.Context(), strings.Replace(server.URL, "//", "//ci:other@", 1), "up")
	if err == nil || !strings.Contains(err.Error(), "401") || strings.Contains(err.Error(), "other") {
		t.Errorf("a password in the URL counts first, and is in no error: %v", err)
	}
	_, err = Client{}.Query(t.Context(), "http://ci:gehe%zzim@127.0.0.1", "up")
	if err == nil || strings.Contains(err.Error(), "gehe") {
		t.Errorf("the error has the password: %v", err)
	}
	for _, wrong := range []string{"", "geheim", "machine a login b geheim"} {
		if _, err := ParseCredentials(wrong); err == nil || strings.Contains(err.Error(), "geheim") {
			t.Errorf("%q: %v", wrong, err)
		}
	}
}

func TestNegativeDifferenceIsAResult(t *testing.T) {
	got, err := decode([]byte(`{"status":"success","data":{"resultType":"scalar","result":[1,"-40"]}}`))
	if err != nil || got != -40 {
		t.Errorf("got %v and error %v, want -40 and none", got, err)
	}
}
