package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// EventColumns are those of events.
var EventColumns = []Column[*pb.Event]{
	{Head: "When", Cell: func(e *pb.Event) Cell { return Cell{Time: at(e.GetTime()), Clock: true} }},
	{Head: "About", Cell: func(e *pb.Event) Cell { return Cell{Text: EventSubject(e), Name: cmp.Or(e.GetPool(), e.GetNode())} }},
	text("By", EventActor).spare(),
	{Head: "What", Cell: func(e *pb.Event) Cell { return Cell{Text: WithFix(describeEvent(e), e.GetFix())} }},
}

var typeWords = strings.NewReplacer("_", " ", "-", " ", ".", " ")

// describeEvent returns an event's type in words, and its message.
func describeEvent(e *pb.Event) string {
	title := typeWords.Replace(e.GetType())
	if e.GetType() == string(condition.PoolRefused) {
		title = "DigitalOcean rejected a create"
	}
	switch {
	case e.GetMessage() == "":
		return title
	case prose.Quotes(e.GetMessage(), title):
		return e.GetMessage()
	}
	return title + ": " + e.GetMessage()
}

// EventActor returns the identity whose request caused an event, or "" if there is none.
func EventActor(e *pb.Event) string { return e.GetParameters()[inventory.ParameterIdentity] }

// EventLine is an event as programs read it: time, type, what it is about, message, who caused it, and fix.
func EventLine(e *pb.Event) string {
	text := strings.TrimSuffix(fmt.Sprintf("%s %s %s: %s", Stamp(e.GetTime()), e.GetType(), EventSubject(e), EventMessage(e)), ": ")
	if e.GetFix() != "" {
		text += " (fix: " + e.GetFix() + ")"
	}
	return text
}

// EventMessage is an event's message, and who caused it.
func EventMessage(e *pb.Event) string {
	who := EventActor(e)
	if who == "" || prose.Quotes(e.GetMessage(), who) {
		return e.GetMessage()
	}
	return strings.TrimSpace(e.GetMessage() + " (for " + who + ")")
}

// EventSubject is what an event is about: a droplet, or without one a pool, or a node.
func EventSubject(e *pb.Event) string {
	return ID(cmp.Or(e.GetDroplet(), e.GetPool(), e.GetNode(), "cluster"))
}

var eventTones = map[condition.Tone]Tone{condition.Routine: Busy, condition.Success: Good, condition.Caution: Warn, condition.Failure: Bad}

// EventTone says how a person should take a type of events.
func EventTone(kind string) Tone { return eventTones[condition.ToneOf(kind)] }

// Together joins consecutive events of one type about droplets of one pool. It keeps the message if they all share it.
func Together(events []*pb.Event) (all []*pb.Event) {
	for len(events) > 0 {
		first := events[0]
		names, message := []string{ID(first.GetDroplet())}, first.GetMessage()
		for events = events[1:]; len(events) > 0 && canJoin(first, events[0]); events = events[1:] {
			if name := ID(events[0].GetDroplet()); !slices.Contains(names, name) {
				names = append(names, name)
			}
			if events[0].GetMessage() != message {
				message = ""
			}
		}
		if len(names) > 1 {
			subject := strings.Join(names, ", ")
			if len(names) > 2 {
				subject = fmt.Sprintf("%s and %d more", names[0], len(names)-1)
			}
			first = &pb.Event{Id: first.GetId(), Time: first.GetTime(), Type: first.GetType(), Pool: first.GetPool(),
				Message: strings.TrimSuffix(subject+": "+message, ": "), Parameters: first.GetParameters()}
		}
		all = append(all, first)
	}
	return all
}

func canJoin(first, e *pb.Event) bool {
	const within = 10 * time.Second
	return first.GetDroplet() != "" && e.GetDroplet() != "" && e.GetType() == first.GetType() && e.GetPool() == first.GetPool() &&
		(e.GetDroplet() != first.GetDroplet() || e.GetMessage() == first.GetMessage()) &&
		EventActor(e) == EventActor(first) && at(e.GetTime()).Sub(at(first.GetTime())) < within
}
