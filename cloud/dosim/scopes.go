package dosim

import (
	"net/http"
	"slices"
	"strings"
)

// forbidden is DigitalOcean's answer to a token that lacks a scope.
var forbidden = refuse(http.StatusForbidden, "forbidden", "You are not authorized to perform this operation")

// scopeResources are the first parts of scopes, by the beginning of the path that they are for.
var scopeResources = []struct{ path, resource string }{
	{"/v2/account/keys", "ssh_key"},
	{"/v2/account", "account"},
	{"/v2/actions", "actions"},
	{"/v2/certificates", "certificate"},
	{"/v2/customers/my", "billing"},
	{"/v2/domains", "domain"},
	{"/v2/droplets", "droplet"},
	{"/v2/firewalls", "firewall"},
	{"/v2/floating_ips", "reserved_ip"},
	{"/v2/images", "image"},
	{"/v2/load_balancers", "load_balancer"},
	{"/v2/monitoring", "monitoring"},
	{"/v2/projects", "project"},
	{"/v2/regions", "regions"},
	{"/v2/reserved_ip", "reserved_ip"},
	{"/v2/sizes", "sizes"},
	{"/v2/tags", "tag"},
	{"/v2/vpcs/{vpc_id}/peerings", "vpc_peering"},
	{"/v2/vpcs", "vpc"},
}

// scopesOf returns the scopes that a call needs. Each entry is enough: all the scopes in it
// together.
func scopesOf(method, template string) [][]string {
	resource := ""
	for _, r := range scopeResources {
		if strings.HasPrefix(template, r.path) {
			resource = r.resource
			break
		}
	}
	verb := map[string]string{
		http.MethodGet: "read", http.MethodPost: "create", http.MethodPut: "update", http.MethodPatch: "update", http.MethodDelete: "delete",
	}[method]
	if method == http.MethodPost && strings.HasSuffix(template, "/actions") || strings.HasSuffix(template, "/rules") {
		verb = "update"
	}
	scope := resource + ":" + verb
	switch {
	case resource == "":
		return nil
	case template == "/v2/projects/{project_id}/resources" && method == http.MethodPost:
		return [][]string{{"project:assign_resource"}}
	case template == "/v2/sizes":
		return [][]string{{scope, "regions:read"}}
	case strings.Contains(template, "/records") && (verb == "create" || verb == "delete"):
		return [][]string{{scope}, {"domain:update"}}
	}
	return [][]string{{scope}}
}

// isPermitted reports whether a token with these scopes may make a call. Nil is every scope.
func isPermitted(scopes []string, method, template string, r *request) bool {
	if scopes == nil {
		return true
	}
	has := func(scope string) bool { return slices.Contains(scopes, scope) }
	if method == http.MethodPost && template == "/v2/droplets" {
		// These members need scopes of their own, which the reference names apart from that of the call.
		var body createDropletBody
		if r.decode(&body) == nil &&
			(len(body.Tags) > 0 && !has("tag:create") || len(body.SSHKeys) > 0 && !has("ssh_key:read") || body.VPC != "" && !has("vpc:read")) {
			return false
		}
	}
	// So do these, by the descriptions of the operations.
	byTag := template == "/v2/droplets" && (method == http.MethodDelete || method == http.MethodGet && r.query().Get("tag_name") != "")
	if byTag && !has("tag:read") || template == "/v2/tags/{tag_id}/resources" && !has("droplet:update") {
		return false
	}
	enough := scopesOf(method, template)
	return len(enough) == 0 || slices.ContainsFunc(enough, func(all []string) bool {
		return !slices.ContainsFunc(all, func(scope string) bool { return !has(scope) })
	})
}
