package upgrade

import (
	"errors"
	"fmt"
	"strings"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
)

// changedDefault is a behavior that an upgrade changes although no setting does.
type changedDefault struct {
	key    string // the setting or command, as the changelog's upgrade steps name it
	effect string
	wayOut string
	// isBlocking stops the upgrade while the cluster is affected.
	isBlocking bool

	// One of these reports whether the change affects a node, or a pool. The records are those that the previous version has stored.
	affectsNode func(*inventory.State, *config.Config) bool
	affectsPool func(*inventory.State, *inventory.Pool) bool
}

// changedDefaults only grows at its end, because a binary reports its length as Formats.Defaults. No text may have a brace: see Report.
var changedDefaults = []changedDefault{
	{
		key:    "api.roles",
		effect: "certificates from api.tls.client_ca_file are admins today, and would lose all access",
		wayOut: "list them under api.roles in each node's doproxy.yml, such as `certificate:alice: admin`. " +
			"If you add that section, also add its default, `group:doproxy: admin`",
		isBlocking:  true,
		affectsNode: hasCertificatesWithoutRoles,
	},
	{
		key:         "ingress.https.ciphers",
		effect:      "clients need TLS 1.2 or later, with forward secrecy and an AEAD cipher",
		wayOut:      "to keep serving very old clients, set it to compatible in the file with your other ingress settings",
		affectsNode: servesDefaultCiphers,
	},
	{
		key:    "backend.abort_on_close",
		effect: "a request ends when its client closes the connection",
		wayOut: "for clients that half-close their connections, set it to false in the pool's file",
		affectsPool: func(st *inventory.State, p *inventory.Pool) bool {
			takesHTTP := !p.Worker && p.Backend.TCPPort == 0
			return takesHTTP && !st.Meta.AbortsOnClose && p.Backend.AbortOnClose == nil
		},
	},
	{
		key:    "rollout.max_error_rate",
		effect: "a release is rolled back from 5% of failed requests, instead of 60%",
		wayOut: "to keep the old limit, set it to 60%",
		affectsPool: func(_ *inventory.State, p *inventory.Pool) bool {
			return !p.Worker && (p.Rollout == nil || p.Rollout.MaxErrorRate == "")
		},
	},
	{
		key:    "template.container",
		effect: "containers on new droplets get a memory limit, an init process, their own host name and their image's stop signal",
		wayOut: "deploy a new image before you upgrade, so that a rollout tests that. " +
			"To opt out, set `memory: none`, `init: false` or stop_signal, which replaces the droplets",
		affectsPool: func(_ *inventory.State, p *inventory.Pool) bool {
			return p.Template.Container != nil && p.Template.Container.RuntimeVersion == 0
		},
	},
	{
		key:    "backend.generation_affinity",
		effect: "during a deploy, a cookie keeps each client on one release",
		wayOut: "to send no cookie, set it to false",
		affectsPool: func(_ *inventory.State, p *inventory.Pool) bool {
			return p.Backend.GenerationAffinity == nil && p.HasAffinity()
		},
	},
	{
		key:    "policy.stream_drain_deadline",
		effect: "a draining droplet's WebSockets and event streams are closed within 30s",
		wayOut: "to give them longer, set it or policy.drain_deadline",
		affectsPool: func(_ *inventory.State, p *inventory.Pool) bool {
			return p.Policy.StreamDrainDeadline == 0 && p.StreamDrainTime() > 0
		},
	},
	{
		key:    "backend.health_as_client",
		effect: "the next image is checked with the site's name instead of localhost, and its deploy fails if it rejects that",
		wayOut: "to keep localhost, set it to false. To send the site's scheme too, set it to true",
		affectsPool: func(_ *inventory.State, p *inventory.Pool) bool {
			checksLocalhost := p.Backend.HealthHost == "" && p.Backend.TLS == nil
			return p.IsWebContainer() && p.Backend.HealthAsClient == nil && checksLocalhost
		},
	},
	{
		key:         "doproxy https add",
		effect:      "in a script, it fails if it would replace other hosts' automatic certificates",
		wayOut:      "to replace them, add --remove-safeguards",
		affectsNode: hasAutomaticCertificates,
	},
	{
		key:    "backend.health_status",
		effect: "a health check that gets status 429 no longer marks a serving droplet down",
		wayOut: "if your application sheds load that way, set it to 200-399",
		affectsPool: func(_ *inventory.State, p *inventory.Pool) bool {
			return !p.Worker && p.Backend.TCPPort == 0 && p.Backend.HealthStatus == ""
		},
	},
	{
		key:    proxyHeadersKey,
		effect: "X-Forwarded-Host, X-Real-IP and similar headers are removed from requests, and X-Forwarded-For has only the sender",
		wayOut: "behind a CDN or another proxy, first set ingress.trusted_proxies. To let anyone send them, set it to false afterwards",
		affectsNode: func(st *inventory.State, _ *config.Config) bool {
			return st.Settings.Ingress.StripsByDefault()
		},
	},
	{
		key:    "backend.split",
		effect: "the pool's request_headers and request_headers_from also apply to the requests that it sends to its targets",
		wayOut: "if a target needs another value, set that header in the target",
		affectsPool: func(_ *inventory.State, p *inventory.Pool) bool {
			return len(p.Backend.Split) > 0 && len(p.Backend.RequestHeaders)+len(p.Backend.RequestHeadersFrom) > 0
		},
	},
	{
		key:    "template.container.host_scripts",
		effect: "on new droplets, only root and do-agent can reach the metadata service",
		wayOut: "run a host service that needs it as root",
		affectsPool: func(_ *inventory.State, p *inventory.Pool) bool {
			return p.Template.Container != nil && p.Template.Container.HostScripts != nil
		},
	},
}

func hasCertificatesWithoutRoles(st *inventory.State, cfg *config.Config) bool {
	if st.Meta.HasRoles || cfg.API.TLS == nil || cfg.API.TLS.ClientCAFile == "" {
		return false
	}
	for identity := range cfg.API.Roles {
		if strings.HasPrefix(identity, "certificate:") {
			return false
		}
	}
	return true
}

func servesDefaultCiphers(st *inventory.State, cfg *config.Config) bool {
	if st.Meta.ModernCiphers {
		return false
	}
	if https := st.Settings.Ingress.HTTPS; https != nil {
		return https.Ciphers == ""
	}
	return cfg.HAProxy.Certificate != ""
}

func hasAutomaticCertificates(st *inventory.State, _ *config.Config) bool {
	return st.Settings.Ingress.HTTPS != nil
}

// maxNamedPools limits the pools that one changed default names.
const maxNamedPools = 20

// describe returns the change with its way out, or "" if it does not affect this node's cluster.
func (d *changedDefault) describe(st *inventory.State, cfg *config.Config) string {
	var pools []string
	for _, p := range st.SortedPools() {
		if d.affectsPool != nil && d.affectsPool(st, p) {
			pools = append(pools, p.Name)
		}
	}

	switch {
	case len(pools) > 0:
		return fmt.Sprintf("%s of %s: %s; %s", d.key, prose.List(pools, maxNamedPools), d.effect, d.wayOut)
	case d.affectsNode != nil && d.affectsNode(st, cfg):
		return fmt.Sprintf("%s: %s; %s", d.key, d.effect, d.wayOut)
	}
	return ""
}

// describeChanges describes those of some changed defaults that affect a node's cluster. It fails on one that blocks the upgrade.
func describeChanges(changes []changedDefault, st *inventory.State, cfg *config.Config) (texts []string, err error) {
	for _, d := range changes {
		text := d.describe(st, cfg)
		switch {
		case text == "":
		case d.isBlocking:
			return nil, errors.New(text)
		default:
			texts = append(texts, text)
		}
	}
	return texts, nil
}
