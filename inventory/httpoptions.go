package inventory

import (
	"cmp"
	"fmt"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/inventory/schema"
)

// Redirect responds to some of a pool's requests with another URL.
type Redirect struct {
	Host   string `json:"host,omitempty" none:"any" check:"host" fold:"host"`
	Path   string `json:"path,omitempty" none:"any" check:"path"`
	To     string `json:"to" check:"location" fold:"idn"`
	Status int    `json:"status,omitempty" default:"308" min:"301" max:"308"`
	// KeepPath appends the rest of the path, and the query, to To.
	KeepPath bool `json:"keep_path,omitempty"`
	// Exact matches Path alone, and nothing below it.
	Exact bool `json:"exact,omitempty"`
}

// CookieOptions are the attributes of the sticky cookie.
type CookieOptions struct {
	MaxAge   Duration `json:"max_age,omitempty" none:"the browser session" min:"1s" max:"9600h" step:"1s"`
	SameSite string   `json:"same_site,omitempty" oneof:"lax strict none"`
	Domain   string   `json:"domain,omitempty" none:"the request's host" check:"server_host" fold:"host"`
}

// Matches reports whether the redirect applies to a canonical host and path.
func (r *Redirect) Matches(host, path string) bool {
	return HasPathPrefix(path, r.Path) && (!r.Exact || cmp.Or(path, "/") == ExactPath(r.Path)) && matchesHost(r.Host, host)
}

// HasPathPrefix reports whether a canonical path is at or below a declared one.
func HasPathPrefix(path, declared string) bool {
	return strings.HasPrefix(path+"/", strings.TrimSuffix(CanonicalPath(declared), "/")+"/")
}

func matchesHost(pattern, host string) bool {
	suffix, isWildcard := strings.CutPrefix(CanonicalHost(pattern), "*")
	return suffix == "" || suffix == host || isWildcard && strings.HasSuffix(host, suffix)
}

const locationFix = "must be a URL or a path, such as https://example.com/new or /new, of at most 1000 ASCII characters without spaces"

var locationPattern = lazyregexp.New(`^[!-\[\]-~]{1,1000}$`)

func checkLocation(text string) string {
	u, err := url.Parse(text)
	if err != nil || !locationPattern.MatchString(text) {
		return locationFix
	}
	isURL := (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" && u.User == nil
	return unless(isURL || text[0] == '/' && !strings.HasPrefix(text, "//"), locationFix)
}

func checkRequestID(name string) string {
	return cmp.Or(checkHeader(name, "id"), unless(strings.Contains(name, "-"), "must be a header name with a hyphen"))
}

// Violations implements schema.Checker.
func (r *Redirect) Violations() []Violation {
	var all violations
	all.checkExact("", r.Exact, r.Path)
	all.check(r.To != "", "to", "", locationFix)
	all.check(r.Status < 304 || r.Status > 306, "status", r.Status, "must be 301, 302, 303, 307 or 308")
	all.check(!r.KeepPath || !strings.ContainsAny(r.To, "?#"), "to", r.To, "has a query or fragment: remove it, or keep_path")
	return all
}

// checkHTTPOptions checks the options that depend on others.
func (all *violations) checkHTTPOptions(b *Backend) {
	all.check(b.StickyCookieOptions == nil || b.StickyCookie != "", "sticky_cookie_options", "", "needs a cookie name: set sticky_cookie")
	for i, r := range b.Routes {
		field := fmt.Sprintf("routes[%d].strip_prefix", i)
		all.check(!r.StripPrefix || r.ReplacePrefix == "", field, true, "conflicts with replace_prefix: remove one")
		all.check(!r.StripPrefix || len(CanonicalPath(r.Path)) > 1, field, true, "has no prefix to strip: set path")
	}
	for i, r := range b.Redirects {
		field := fmt.Sprintf("redirects[%d].", i)
		all.check(r.Host == "" || len(b.Hosts) == 0 || b.namesHost(CanonicalHost(r.Host)), field+"host", r.Host,
			"is not a host of this pool: add it to hosts")
		all.check(!b.redirectLoops(i), field+"to", r.To, "leads back to this redirect: change it, narrow host or path, or set exact: true")
	}
}

func (b *Backend) namesHost(host string) bool {
	return slices.ContainsFunc(b.ClientHosts(), func(pattern string) bool { return matchesHost(pattern, host) })
}

// redirectLoops reports whether following the pool's redirects from one of them returns to it.
func (b *Backend) redirectLoops(first int) bool {
	host, i := CanonicalHost(b.Redirects[first].Host), first
	for range b.Redirects {
		u, err := url.Parse(b.Redirects[i].To)
		if err != nil || u.Port() != "" || u.Host != "" && !b.namesHost(CanonicalHost(u.Host)) {
			return false
		}
		host = cmp.Or(CanonicalHost(u.Host), host)
		if i = slices.IndexFunc(b.Redirects, func(r Redirect) bool { return r.Matches(host, u.Path) }); i < 0 || i == first {
			return i == first
		}
	}
	return false
}

// checkTCPOptions rejects the options and the access rules that need HTTP.
func (all *violations) checkTCPOptions(b *Backend, fix string) {
	for _, f := range schema.WithTrait[Backend]("http") {
		v := f.In(b)
		isEmpty := v.IsZero() || (v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.Len() == 0
		advice := unless(f.Name != "sticky_cookie", "; for sticky sessions over TCP, use balance: source")
		all.check(isEmpty || v.Equal(f.Default), "backend."+f.Name, shortValue(&f, v), fix+advice)
	}
	for i, r := range b.Access {
		all.check(len(r.Path)+len(r.Except) == 0 && !r.HasCredentials(), fmt.Sprintf("backend.access[%d]", i), "",
			"can only have allow and deny in a TCP pool: remove the other keys")
	}
}

// shortValue returns what an error shows of an option: nothing of a section, a map or a file's content.
func shortValue(f *schema.Field, v reflect.Value) any {
	if list, ok := reflect.TypeAssert[[]string](v); ok {
		return strings.Join(list, ", ")
	}
	if f.IsStruct() || v.Kind() == reflect.Map || f.Tag.Get("file") != "" {
		return ""
	}
	return v.Interface()
}
