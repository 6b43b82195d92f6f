package webhook

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// format is the payload and the documented limits of a kind of receiver.
type format struct {
	// encode returns the body, and may change the request's headers and query.
	encode     func(req *http.Request, cluster string, w *inventory.Webhook, e inventory.Event) ([]byte, error)
	interval   time.Duration // the least time between two requests
	maxText    int           // of a message for several events, in bytes
	isChat     bool          // it gets text, and has no alerts to resolve
	isGrouping bool
}

const (
	maxChatText  = 2000  // Discord's, which also accepts Slack's format
	maxNtfyText  = 4000  // from 4,096 bytes, a message becomes an attachment
	maxPagerText = 64000 // PagerDuty accepts 512 KB of JSON
)

var formats = map[string]format{
	inventory.FormatSlack:        {encode: encodeSlack, interval: time.Second, maxText: maxChatText, isChat: true},
	inventory.FormatDiscord:      {encode: encodeDiscord, interval: 2 * time.Second, maxText: maxChatText, isChat: true, isGrouping: true},
	inventory.FormatNtfy:         {encode: encodeNtfy, interval: 5 * time.Second, maxText: maxNtfyText, isChat: true, isGrouping: true},
	inventory.FormatPagerDuty:    {encode: encodePagerDuty, interval: time.Second, maxText: maxPagerText, isGrouping: true},
	inventory.FormatAlertmanager: {encode: encodeAlertmanager}, // it groups alerts itself
}

func formatOf(w *inventory.Webhook) format {
	if f, ok := formats[w.Format]; ok {
		return f
	}
	return format{encode: encodeStandard, maxText: maxPagerText}
}

type object = map[string]any

// clip shortens a text to a number of bytes, including its ellipsis.
func clip(text string, limit int) string { return prose.Truncate(text, limit-len("…")) }

func encodeSlack(_ *http.Request, cluster string, _ *inventory.Webhook, e inventory.Event) ([]byte, error) {
	return json.Marshal(object{"text": clip(escapeMarkup(chatText(cluster, e)), maxChatText)})
}

func encodeDiscord(req *http.Request, cluster string, _ *inventory.Webhook, e inventory.Event) ([]byte, error) {
	const suppressEmbeds = 1 << 2
	query := req.URL.Query()
	query.Set("wait", "true") // without it, Discord does not report a lost message
	req.URL.RawQuery = query.Encode()
	text := strings.ReplaceAll(chatText(cluster, e), "](", "]"+zeroWidthSpace+"(")
	return json.Marshal(object{"content": clip(text, maxChatText), "allowed_mentions": object{"parse": []string{}}, "flags": suppressEmbeds})
}

func encodeNtfy(req *http.Request, cluster string, _ *inventory.Webhook, e inventory.Event) ([]byte, error) {
	req.Header.Set("Content-Type", "text/plain; charset=utf-8")
	req.Header.Set("Title", "doproxy "+cluster)
	if e.Type == condition.IncidentStarted && e.Parameters[condition.ParameterSeverity] == "critical" {
		req.Header.Set("Priority", "urgent")
	} else if e.Type == condition.IncidentResolved {
		req.Header.Set("Title", "doproxy "+cluster+": resolved")
	}
	return []byte(clip(textOf(e), maxNtfyText)), nil
}

func encodePagerDuty(_ *http.Request, cluster string, w *inventory.Webhook, e inventory.Event) ([]byte, error) {
	const maxKey, maxSummary = 255, 1024
	key := cluster + "/" + cmp.Or(e.Parameters[condition.ParameterKey], e.ID)
	if uid := e.Parameters[condition.ParameterClusterUID]; uid != "" {
		key = uid + "/" + key
	}
	if len(key) > maxKey {
		key = fmt.Sprintf("%x", sha256.Sum256([]byte(key)))
	}
	body := object{"routing_key": strings.TrimSpace(w.RoutingKey), "dedup_key": key, "event_action": "resolve"}
	if e.Type != condition.IncidentResolved {
		lines := strings.Split(textOf(e), "\n")
		body["event_action"], body["payload"] = "trigger", object{
			"summary": clip(cluster+": "+strings.Join(lines, " "), maxSummary), "source": cluster, "timestamp": startOf(e),
			"severity": cmp.Or(e.Parameters[condition.ParameterSeverity], "info"), "class": subjectType(&e),
			"custom_details": object{"incidents": lines, "keys": strings.Fields(e.Parameters[parameterKeys])},
		}
	}
	return json.Marshal(body)
}

// encodeAlertmanager sends one alert for each form that an incident has taken.
func encodeAlertmanager(_ *http.Request, cluster string, w *inventory.Webhook, e inventory.Event) ([]byte, error) {
	var alerts []object
	for _, kind := range []inventory.EventType{subjectType(&e), inventory.EventType(e.Parameters[condition.ParameterBecame])} {
		if kind != "" && (!isIncident(&e) || kind.IsAmong(w.Types)) {
			alerts = append(alerts, alertOf(kind, cluster, e))
		}
	}
	return json.Marshal(alerts)
}

func alertOf(kind inventory.EventType, cluster string, e inventory.Event) object {
	alert := object{
		"labels": object{ // Alertmanager drops empty ones
			"alertname": kind, "cluster": cluster, "cluster_uid": e.Parameters[condition.ParameterClusterUID], "pool": e.Pool, "node": e.Node,
			"severity": e.Parameters[condition.ParameterSeverity], "key": e.Parameters[condition.ParameterKey],
		},
		"annotations": object{"summary": e.Message, "description": lineOf(e)}, "startsAt": startOf(e),
	}
	switch e.Type {
	case condition.IncidentStarted: // with the default of 5 minutes, a cluster that dies would resolve its alerts
		alert["endsAt"] = time.Now().Add(24 * time.Hour)
	case condition.IncidentResolved: // the end must be past even if Alertmanager's clock is behind
		alert["endsAt"] = timing.Later(startOf(e), e.Time.Add(-30*time.Second))
	}
	return alert
}

// startOf returns when an incident's problem began, or the time of any other event.
func startOf(e inventory.Event) time.Time {
	since, _ := time.Parse(time.RFC3339, e.Parameters[condition.ParameterSince])
	return cmp.Or(since, e.Time)
}
