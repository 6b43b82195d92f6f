package condition

import "strings"

// fallbacks say how to treat a condition that this version does not know as one, by the subject with which its type begins. A newer
// node may report such a condition during an upgrade. Declared conditions inherit nothing from here.
var fallbacks = map[string]Entry{
	"autoscaler":    {Guide: Guide{Links: []Link{ToSize}}},
	"backend":       {Guide: Guide{Links: []Link{ToRouting}}},
	"certificate":   {Guide: Guide{Links: []Link{ToNodes}}},
	"cloud":         {Paging: Paging{AddsImpact: true}},
	"cluster":       {Guide: Guide{Links: []Link{ToNodes}}},
	"dns":           {Guide: Guide{Links: []Link{ToAddresses}}},
	"droplet":       {Paging: Paging{AddsImpact: true}, Guide: Guide{Links: []Link{ToDroplets}}},
	"haproxy":       {Guide: Guide{Links: []Link{ToNodes}}},
	"https":         {Family: Certificate, Guide: Guide{Links: []Link{ToCertificates}}},
	"ingress":       {Guide: Guide{Links: []Link{ToAddresses}}},
	"job":           {Guide: Guide{Links: []Link{ToJobs}}},
	"limit":         {Family: Creation, Paging: Paging{AddsImpact: true}, Guide: Guide{Links: []Link{ToSize}}},
	"load_balancer": {Guide: Guide{Links: []Link{ToNodes}}},
	"member":        {Guide: Guide{Links: []Link{ToDroplets}}},
	"node":          {Guide: Guide{Links: []Link{ToNodes}}},
	"release":       {Paging: Paging{AddsImpact: true}, Guide: Guide{Links: []Link{ToReleases}}},
	"rollout": {
		Family: Deployment,
		Paging: Paging{AddsImpact: true},
		Guide:  Guide{Links: []Link{ToLogs, ToReleases}, Actions: []Action{ResumeRollout, Undo}, ReplacesFix: true},
	},
	"route":    {Guide: Guide{Links: []Link{ToRouting}}},
	"store":    {Guide: Guide{Links: []Link{ToNodes}}},
	"template": {Family: Creation, Guide: Guide{Links: []Link{ToSize}}},
	"token":    {Paging: Paging{AddsImpact: true}},
	"traffic":  {Guide: Guide{Links: []Link{ToRouting}}},
	"variant":  {Family: Creation, Guide: Guide{Links: []Link{ToSize}}},
}

// withFallback completes an entry that is not a declared condition. It becomes a warning: visible, but not urgent.
func withFallback(e Entry) Entry {
	subject, _, _ := strings.Cut(string(e.Type), ".")
	fallback := fallbacks[subject]
	e.Severity = Warning
	e.Family = fallback.Family
	e.Paging = fallback.Paging
	e.Guide = fallback.Guide
	return e
}
