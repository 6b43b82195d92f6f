package healthcheck

import "testing"

func TestDescribe(t *testing.T) {
	for result, want := range map[string]string{
		"L4CON":                         "connection refused on port 8080",
		"L6RSP":                         "TLS handshake failed on port 8080",
		"L7STS":                         "unexpected HTTP status on port 8080",
		"L7STS/400, Host: localhost":    "HTTP status 400 for Host: localhost on port 8080",
		"L7STS/503, Host: BOOK.example": "HTTP status 503 for Host: BOOK.example on port 8080",
		"PROCERR":                       "PROCERR on port 8080",
		"L7OK/200":                      "",
		"L4OK":                          "",
		"INI":                           "",
		"":                              "",
	} {
		if got := Describe(result, 8080); got != want {
			t.Errorf("%q: got %q, want %q", result, got, want)
		}
	}
}

func TestRateLimitedCheck(t *testing.T) {
	for _, result := range []string{"L7STS/429", "L7STS/429, Host: localhost"} {
		if got := MemberFix(result); got != fixRateLimit {
			t.Errorf("%q: got the fix %q, want %q", result, got, fixRateLimit)
		}
		if IsRejection(result) {
			t.Errorf("%q is a rejection, which would fail a boot before the limit's window ends", result)
		}
	}
}
