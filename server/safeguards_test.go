package server_test

import (
	"testing"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestAPIRejectsUnnamedRemovals(t *testing.T) {
	c, r := newRemote(t)
	c.apply(webPool())
	admin := r.web(t, "admin", pb.Role_ROLE_ADMIN)
	const (
		settings, pool = "PATCH /v1/settings", "PATCH /v1/pools/web"
		limits         = `{"limits": {"costHourlyMicros": 2000000}}`
		hsts           = `{"ingress": {"https": {"customOnly": true, "hsts": "60s"}}}`
		access         = `{"backend": {"access": [{"path": "/admin", "allow": ["192.0.2.1"]}]}}`
	)
	for _, test := range []struct{ resource, protection, mask, omitted, field, off string }{
		{settings, limits, "limits", `{"limits": {}}`, "limits.cost_hourly_micros", `{"limits": {"costHourlyMicros": 0}}`},
		{settings, hsts, "ingress", `{"ingress": {}}`, "ingress.https", `{"ingress": {"https": null}}`},
		{settings, hsts, "ingress", `{"ingress": {"https": {"customOnly": true}}}`, "ingress.https.hsts", `{"ingress": {"https": {"hsts": "0s"}}}`},
		{pool, access, "backend", `{"backend": {}}`, "backend.access", `{"backend": {"access": []}}`},
	} {
		replace := test.resource + "?updateMask=" + test.mask
		admin.want(200, "", test.resource, test.protection)
		admin.want(400, "SAFEGUARD_REMOVED", replace, test.omitted)
		admin.want(400, "SAFEGUARD_REMOVED", replace+"&validateOnly=true", test.omitted)

		admin.want(200, `"disruptive": true`, replace+"&validateOnly=true&removeSafeguards=true", test.omitted)
		admin.want(200, `"disruptive": true`, test.resource+"?validateOnly=true&updateMask="+test.field, "{}")
		admin.want(200, `"disruptive": true`, test.resource, test.off)
	}
}
