package warning

import (
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/api/suggest"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/phrase"
	"github.com/doproxy/doproxy/webhook"
)

// ForWebhooks warns of filters that match no event, or miss some outages. They are not errors: the pool, or a version with the
// type, may come later. applied are the names of the pools in the same request.
func ForWebhooks(st *inventory.State, settings *pb.Settings, applied []string) (all []*pb.SettingsWarning) {
	types, pools := condition.Types(), slices.Clone(applied)
	for p := range st.Pools.Values() {
		pools = append(pools, p.Name)
	}
	slices.Sort(pools)
	for i, w := range settings.GetNotifications().GetWebhooks() {
		warn := func(key, problem string) {
			all = append(all, &pb.SettingsWarning{
				Field:   fmt.Sprintf("notifications.webhooks[%d].%s", i, key),
				Message: fmt.Sprintf("a filter of webhook %s %s", w.GetName(), problem),
			})
		}
		for _, name := range w.GetTypes() {
			if len(matchingTypes(types, name)) == 0 {
				warn("types", "matches nothing: there is no event type "+name+suggestEventType(types, name))
			}
		}
		for _, name := range w.GetPools() {
			if !slices.Contains(pools, name) {
				warn("pools", "matches nothing: there is no pool "+name+suggest.Question(name, pools))
			}
		}
	}
	return all
}

// movedWebhooks warns of a new destination while incidents are open, because it gets only their resolutions.
func (w *warningList) movedWebhooks(st *inventory.State, next *inventory.Settings) {
	for i, hook := range next.Webhooks() {
		isMoved := slices.ContainsFunc(st.Settings.Webhooks(), func(old inventory.Webhook) bool {
			return old.Name == hook.Name && (old.URL != hook.URL || old.RoutingKey != hook.RoutingKey)
		})
		var keys []string
		for open := range st.Incidents.Values() {
			if e := webhook.IncidentEvent(open, "", open.Condition.Since); isMoved && webhook.Wants(&hook, &e) {
				keys = append(keys, open.Condition.Key)
			}
		}
		if len(keys) > 0 && hook.Format != inventory.FormatAlertmanager { // that gets them again every minute
			*w = append(*w, &pb.SettingsWarning{Field: fmt.Sprintf("notifications.webhooks[%d]", i), Message: fmt.Sprintf(
				"the new destination of webhook %s does not get the open incidents (%s) that the old one accepted: resolve them there yourself",
				hook.Name, phrase.ShortList(keys))})
		}
	}
}

func matchingTypes(types []string, filter string) []string {
	return slices.DeleteFunc(slices.Clone(types), func(t string) bool { return !inventory.EventType(t).IsAmong([]string{filter}) })
}

// eventSynonyms translates words that operators expect into those that event types use.
var eventSynonyms = map[string][]string{
	"down": {"silent", "unhealthy"}, "dead": {"silent", "died"}, "unresponsive": {"silent"}, "offline": {"silent"}, "up": {"back"},
}

// suggestEventType ends a sentence about an unknown type with the nearest one, or else with those of the same subject.
func suggestEventType(types []string, unknown string) string {
	var subjects, words []string
	for _, t := range types {
		subject, _, _ := strings.Cut(t, ".")
		subjects = append(subjects, subject)
	}
	subject, word, hasWord := strings.Cut(unknown, ".")
	if !slices.Contains(subjects, subject) {
		subject = suggest.Nearest(subject, subjects)
	}
	switch {
	case subject == "":
		return ": types begin with " + strings.Join(slices.Compact(subjects), ", ")
	case !hasWord:
		return ": did you mean " + subject + "?"
	}
	related := matchingTypes(types, subject)
	for _, t := range related {
		words = append(words, strings.TrimPrefix(t, subject+"."))
	}
	for _, candidate := range slices.Concat([]string{word}, eventSynonyms[word], []string{suggest.Nearest(word, words)}) {
		if i := slices.Index(words, candidate); i >= 0 {
			return ": did you mean " + related[i] + "?"
		}
	}
	return ": use one of " + strings.Join(related, ", ")
}
