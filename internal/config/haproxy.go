package config

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/haproxy"
)

func (r *resolver) haproxy(stateDir string) HAProxy {
	f := r.file.HAProxy
	h := resolved(r, f)
	h.Timeouts = h.Timeouts.WithDefaults()
	config, admin, master, pid, check, user := "/etc/haproxy/haproxy.cfg", "/run/haproxy-admin.sock", "/run/haproxy-master.sock",
		"/run/haproxy.pid", "/run/doproxy-check.sock", "haproxy"
	if h.Mode == Managed {
		config, admin, master, pid, check, user = filepath.Join(stateDir, "haproxy.cfg"), filepath.Join(stateDir, "haproxy.sock"),
			filepath.Join(stateDir, "haproxy-master.sock"), filepath.Join(stateDir, "haproxy.pid"), "", ""
	}
	h.ConfigFile = r.haproxyConfigFile(h.Mode, config)
	h.Template = r.template()
	h.MasterSocket = r.socketPath("haproxy.master_socket", or(f.MasterSocket, master))
	h.AdminSocket = r.socketPath("haproxy.admin_socket", or(f.AdminSocket, admin))
	if h.CheckSocket = or(f.CheckSocket, check); h.CheckSocket != "" {
		h.CheckSocket = r.socketPath("haproxy.check_socket", h.CheckSocket)
	}
	h.PIDFile, h.User, h.Group = or(h.PIDFile, pid), or(f.User, user), or(f.Group, user)
	if h.LogLevel == "" && f.Log == "" {
		h.LogLevel = "notice" // a journal drops lines when every request has one
	}
	if h.StatsBind == off {
		h.StatsBind = ""
	}
	if h.Log == off {
		h.Log = ""
	}
	for _, part := range []struct {
		key, value string
		of         haproxy.Global
		fix        string
	}{
		{"stats", h.StatsBind, haproxy.Global{StatsBind: h.StatsBind},
			"is not a loopback address with a port: use a value such as 127.0.0.1:8404, or off"},
		{"log", h.Log, haproxy.Global{Log: h.Log},
			"is not a log target: use the absolute path of a syslog socket, address:port, stdout, stderr or off"},
		{"log_facility", h.LogFacility, haproxy.Global{LogFacility: h.LogFacility}, "is not a syslog facility: use one such as local0"},
		{"log_level", h.LogLevel, haproxy.Global{LogLevel: h.LogLevel},
			"is not a syslog level: use notice for failed requests, or info for a full access log"},
		{"user", h.User, haproxy.Global{User: h.User}, "is not a valid user name: use letters, digits and ._-"},
		{"group", h.Group, haproxy.Global{Group: h.Group}, "is not a valid group name: use letters, digits and ._-"},
	} {
		if !inHAProxy(haproxy.Config{Global: part.of}) {
			r.addf("haproxy."+part.key, "%s %s", show(part.value), part.fix)
		}
	}
	r.setBinds(&h)
	return h
}

// haproxyConfigFile is the file that HAProxy loads: that of the drop-in, or the one that doproxy.yml names, or usual.
func (r *resolver) haproxyConfigFile(mode, usual string) string {
	key, old := "haproxy.config_file", r.oldConfigFile()
	if old != "" {
		key = firstOf([]string{"haproxy_cfg_file", "haproxy_cfg_path"}, r.has)
	}
	named := or(r.file.HAProxy.ConfigFile, old)
	file := r.haproxyPath(key, or(named, usual))
	if mode != Systemd {
		return file
	}
	loaded, err := dropInFile(r.read)
	switch {
	case err != nil:
		r.addf(key, "%v", err)
	case loaded == "":
	case named != "" && loaded != file:
		r.warnf(key, "%s is ignored because HAProxy loads %s, as set in %s: remove the key", show(file), loaded, haproxyDropIn)
		fallthrough
	default:
		return loaded
	}
	return file
}

func (r *resolver) setBinds(h *HAProxy) {
	certificate := r.haproxyPath("haproxy.certificate", h.Certificate)
	if certificate != "" {
		if _, err := r.stat(certificate); errors.Is(err, fs.ErrNotExist) {
			r.warnf("haproxy.certificate", "%s does not exist, so HAProxy will not start: create a PEM file with the certificate chain and key",
				show(certificate))
		}
	}
	r.addIPv6Binds(h)
	check := func(key string, addresses []string) (valid []string) {
		for i, a := range addresses {
			if !inHAProxy(haproxy.Config{Binds: []haproxy.Bind{{Address: a}}}) {
				r.addf(index(key, i), "%s is not a bind address: use an IP address (or *) and a port, such as *:80 or [::]:80", show(a))
				continue
			}
			valid = append(valid, a)
		}
		return valid
	}
	for _, a := range check("haproxy.bind", h.Bind) {
		h.Binds = append(h.Binds, haproxy.Bind{Address: a})
	}
	h.TLSAddresses = check("haproxy.bind_tls", h.BindTLS)
	if h.Certificate != "" {
		for _, a := range h.TLSAddresses {
			h.Binds = append(h.Binds, haproxy.Bind{Address: a, Certificate: certificate})
		}
	}
	h.Bind, h.BindTLS = nil, nil
}

// addIPv6Binds adds [::] to the binds that the file leaves at their defaults. The IPv4 binds stay, so that IPv4 clients keep plain IPv4
// addresses and a reload keeps their sockets. An explicit list without IPv6 keeps the other one on IPv4 too: clients need both.
func (r *resolver) addIPv6Binds(h *HAProxy) {
	f := r.file.HAProxy
	hasIPv6 := func(address string) bool { return strings.Count(address, ":") > 1 }
	for _, list := range [][]string{f.Bind, f.BindTLS} {
		if len(list) > 0 && !slices.ContainsFunc(list, hasIPv6) {
			return
		}
	}
	var ports []uint16
	if f.Bind == nil {
		ports = append(ports, 80)
	}
	if f.BindTLS == nil {
		ports = append(ports, 443)
	}
	canBind, err := haproxy.CanBindIPv6(r.read, h.ConfigFile, h.Template, ports...)
	if err != nil {
		r.warnf("haproxy.bind", "%v, so HAProxy accepts IPv4 only: stop that program and restart the agent, or set haproxy.bind", err)
	}
	if canBind && f.Bind == nil {
		h.Bind = append(slices.Clone(h.Bind), "[::]:80")
	}
	if canBind && f.BindTLS == nil {
		h.BindTLS = append(slices.Clone(h.BindTLS), "[::]:443")
	}
}
