package inventory

import (
	"cmp"
	"net/mail"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/inventory/schema"
)

// Violation is one field that cannot be as it is. Its path has the names of records.
type Violation = schema.Violation

// Checks are the rules for texts that the tags of settings name.
var Checks = schema.Checks{
	"name":         func(s string) string { return unless(ValidName(s) == nil, nameFormFix) },
	"variant_name": matches(slugPattern, `must be 1 to 100 of a-z, 0-9 and inner ".", "_" and "-"`),
	"hostname":     func(s string) string { return unless(ValidHostname(s) == nil, hostnameFix) },
	"slug":         matches(slugPattern, "must be one of DigitalOcean's slugs"),
	"image":        matches(slugPattern, imageFix),
	"ssh_key":      matches(sshKeyPattern, "must be the decimal id of an SSH key at DigitalOcean, or its fingerprint such as 3b:16:bf:…"),
	"uuid":         matches(uuidPattern, "must be the UUID of a VPC, or omitted for the region's default"),
	"tag":          checkTag,
	"ports":        checkPorts,
	"source":       checkSource,
	"project":      matches(projectPattern, "must be the name or ID of a DigitalOcean project, at most 175 characters"),
	"user_data_source": func(s string) string {
		_, _, err := UserDataSource(s).Parse()
		return errorText(err)
	},
	"url_path": matches(pathQueryPattern, urlPathFix),
	"status":   matches(statusPattern, "must be comma-separated status codes and ranges, such as 200-399 or 200,204,401"),
	"host":     checkHost,
	"server_host": func(s string) string {
		return cmp.Or(unless(!strings.HasPrefix(s, "*"), "must be one name, without a wildcard"), checkHost(s))
	},
	"path":     checkPath,
	"page":     checkPage,
	"variable": checkVariable,
	"request_header": func(entry string) string {
		name, value, _ := strings.Cut(entry, "=")
		return unless(value != "" || !strings.EqualFold(name, "Host"), "cannot be removed: each request needs it") + checkHeader(name, value)
	},
	"response_header": func(entry string) string {
		name, value, _ := strings.Cut(entry, "=")
		return unless(!strings.EqualFold(name, "Host"), "is a request header: use request_headers") + checkHeader(name, value)
	},
	"server_name": func(s string) string {
		return unless(len(s) <= maxFQDN && hostnamePattern.MatchString(s), serverNameFix)
	},
	"member_address": checkMemberAddress,
	"host_header":    checkHostHeader,
	"time_zone":      checkTimeZone,
	"cookie":         matches(cookiePattern, "must be the name of a cookie: up to 64 letters, digits, _ and -"),
	"email":          checkEmail,
	"https_url":      checkHTTPSURL,
	"webhook_url":    checkWebhookURL,
	"event_type":     matches(eventTypePattern, "must be an event type or a prefix, such as droplet.serving or healing"),
	"reserved_ip":    checkReservedIP,
	"network":        checkNetwork,
	"client_network": func(s string) string { return unless(checkNetwork(s) == "", clientNetworkFix) },
	"domain":         func(s string) string { return unless(isLookedUp(s) && strings.Contains(s, "."), domainFix) },
	"name_in_domain": func(s string) string {
		return unless(s == "@" || s == "*" || isLookedUp(strings.TrimPrefix(s, "*.")), nameFix)
	},
	"access_source": checkAccessSource,
	"basic_auth":    checkBasicAuth,
	"client_ca":     checkClientCA,
	"common_name":   matches(commonNamePattern, `must be a certificate's common name of up to 64 ASCII characters, or "*" for any`),
	"location":      checkLocation,
	"request_id":    checkRequestID,
	"request_path":  checkRequestPath,
	"percentage":    matches(errorRatePattern, "must be a percentage of at least 1% and below 100%, such as 25% or 2.5%"),

	"method":        matches(methodPattern, "must be an HTTP method in upper case, such as POST"),
	"header":        checkMatchedHeader,
	"header_source": checkHeaderSource,
	"fixed_body":    checkFixedBody,
	"content_type":  matches(contentTypePattern, "must be a media type, such as application/json or text/html; charset=utf-8"),
	"origin":        matches(originPattern, `must be an origin without a path, such as https://example.com or https://*.example.com, or "*"`),
	"cors_method": func(s string) string {
		return unless(s == "*" || methodPattern.MatchString(s), `must be an HTTP method in upper case, such as PUT, or "*"`)
	},
	"cors_header": func(s string) string {
		return unless(s == "*" || headerPattern.MatchString(s), `must be the name of a header, such as Authorization, or "*"`)
	},
	"query_parameter": matches(parameterPattern,
		"must have a name of 1 to 64 letters, digits and _.~:[]-, and a value of at most 256 characters on one line"),

	"container_image": CheckContainerImage,
	"memory":          checkMemory,
	"signal":          checkSignal,
	"digest":          matches(digestPattern, "must be sha256: and 64 hexadecimal digits, or omitted to resolve the image's tag"),
	"registry":        matches(registryPattern, "must be a host with an optional port, such as registry.example.com"),
	"argument":        checkArgument,
	"env":             checkEnv,
}

const (
	urlPathFix       = "must be a path such as /healthz: it starts with / and has no space, quote, backslash, %, # or control character"
	imageFix         = "must be one of DigitalOcean's slugs, such as ubuntu-24-04-x64, or the decimal id of a private image"
	nameFormFix      = "is not a name: use 1 to 40 of a-z, 0-9 and inner hyphens"
	hostnameFix      = "must be up to 200 letters, digits, inner hyphens and dots; the default is the pool's name"
	hostFix          = "must be a host name without a port; it may begin with *."
	pathFix          = "must be a path such as /api: it starts with /, has no //, and has only letters, digits and ._~-!&()+,;=:@"
	serverNameFix    = "must be the name in the certificates of the droplets, such as app.internal"
	clientNetworkFix = "must be a network or an address, such as 198.51.100.0/24 or 2001:db8::7, and must not match every address"
	domainFix        = "must be a domain of the account, such as example.com, without a trailing dot"
	nameFix          = `must be a name within the domain, such as www, "@" for the apex, or "*" for a wildcard record`
	maxFQDN          = 253 // RFC 1035, 2.3.4, without a length byte and the root
)

var (
	slugPattern      = lazyregexp.New(`^[a-z0-9]([a-z0-9._-]{0,98}[a-z0-9])?$`)
	sshKeyPattern    = lazyregexp.New(`^([1-9][0-9]{0,18}|([0-9a-fA-F]{2}:){15}[0-9a-fA-F]{2})$`)
	uuidPattern      = lazyregexp.New(`^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$`)
	statusPattern    = lazyregexp.New(`^[1-5][0-9]{2}(-[1-5][0-9]{2})?(,[1-5][0-9]{2}(-[1-5][0-9]{2})?){0,15}$`)
	eventTypePattern = lazyregexp.New(`^[a-z_]+(\.[a-z_]+)?$`)
	projectPattern   = lazyregexp.New(`^\P{Cc}{1,175}$`)
	cookiePattern    = lazyregexp.New(`^[a-zA-Z0-9_-]{1,64}$`)
	tagPattern       = lazyregexp.New(`^[a-zA-Z0-9:_-]{1,255}$`) // DigitalOcean API v2, tags
)

// unless returns what is wrong if ok is false.
func unless(ok bool, fix string) string {
	if ok {
		return ""
	}
	return fix
}

func matches(pattern *lazyregexp.Regexp, fix string) schema.Check {
	return func(s string) string { return unless(pattern.MatchString(s), fix) }
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

func checkVariable(entry string) string {
	name, value, _ := strings.Cut(entry, "=")
	return errorText(CheckVariable(name, value))
}

func checkTag(s string) string {
	return unless(tagPattern.MatchString(s) && !strings.HasPrefix(strings.ToLower(s), "doproxy"),
		`must be 1 to 255 letters, digits and :_-, and not begin with the reserved prefix "doproxy"`)
}

func checkTimeZone(s string) string {
	_, err := time.LoadLocation(s)
	return unless(err == nil && s != "Local", "must be a time zone such as Europe/Berlin, or omitted for UTC")
}

func checkEmail(s string) string {
	a, err := mail.ParseAddress(s)
	return unless(err == nil && a.Address == s, "must be an e-mail address")
}

func checkHTTPSURL(s string) string {
	u, err := url.Parse(s)
	return unless(err == nil && u.Scheme == "https" && u.Host != "" && u.User == nil, "must begin with https:// and a host")
}

func checkReservedIP(s string) string {
	a, err := netip.ParseAddr(s)
	switch {
	case err != nil || a.Zone() != "":
		return "must be an IPv4 or IPv6 address, such as 203.0.113.7"
	case a.Is4In6():
		return "is an IPv4 address in IPv6 form: write " + a.Unmap().String()
	case !a.IsGlobalUnicast() && !a.IsLoopback():
		return "must be a reserved IP of the account: this is not a valid host address"
	}
	return ""
}

// isLookedUp says whether a name in lower case can be looked up (RFC 1123, 2.1).
func isLookedUp(name string) bool {
	const maxLabel = 63
	for label := range strings.SplitSeq(name, ".") {
		if len(label) > maxLabel {
			return false
		}
	}
	return ValidHostname(name) == nil
}
