package view

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
)

// ID is the last part of a resource name: "web" of "pools/web".
func ID(name string) string { return api.ID(name) }

// IDs are those of several names.
func IDs(names []string) []string {
	return lists.Map(names, ID)
}

// Counted writes a number with its noun: "1 droplet", "1200 droplets".
func Counted[N ~int | ~int32 | ~int64](n N, one string) string { return prose.Count(n, one) }

// Count is Counted with a comma before each three digits.
func Count[N ~int | ~int32 | ~int64](n N, one string) string { return grouped(Counted(n, one)) }

// Number writes a number with a comma before each three digits.
func Number(n int64) string { return grouped(strconv.FormatInt(n, 10)) }

// grouped puts the commas into a text that begins with a number.
func grouped(text string) string {
	for i := len(text) - len(strings.TrimLeft(text, "-0123456789")) - 3; i > 0 && text[i-1] != '-'; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

// Amount writes a measure with as many digits as a person compares.
func Amount(x float64) string {
	decimals := 2
	switch {
	case x >= 100:
		decimals = 0
	case x >= 10:
		decimals = 1
	}
	return strconv.FormatFloat(math.Round(x*math.Pow10(decimals))/math.Pow10(decimals), 'f', -1, 64)
}

// Money writes millionths of a US dollar: cents, and below a dollar as many digits as the prices of small droplets need.
func Money(micros int64) string {
	amount := inventory.MicroDollars(micros).Dollars()
	if math.Abs(amount) >= 1 {
		return "$" + grouped(fmt.Sprintf("%.2f", amount))
	}
	text := fmt.Sprintf("$%.4f", amount)
	return text[:len(text)-2] + strings.TrimRight(text[len(text)-2:], "0")
}

// MonthHours are the most that DigitalOcean bills in a month for a size with a monthly cap.
const MonthHours = 672

// Monthly writes what an amount an hour comes to in a month.
func Monthly(hourlyMicros int64) string { return RoundedMoney(hourlyMicros * MonthHours) }

// RoundedMoney writes millionths of a US dollar, from $10 on without cents.
func RoundedMoney(micros int64) string {
	amount, decimals := inventory.MicroDollars(micros).Dollars(), 2
	if amount >= 10 {
		decimals = 0
	}
	return "$" + grouped(strconv.FormatFloat(amount, 'f', decimals, 64))
}

// Hourly writes a price as the plain output has it: "$0.0089/h".
func Hourly(micros int64) string {
	if micros == 0 {
		return "-"
	}
	return fmt.Sprintf("$%.4f/h", inventory.MicroDollars(micros).Dollars())
}

// Short writes how long something takes in one unit: "12s", "4m", "3h", "5d".
func Short(d time.Duration) string {
	switch d = max(d, 0); {
	case d < 2*time.Minute:
		return fmt.Sprintf("%ds", int(d.Seconds()))
	case d < 2*time.Hour:
		return fmt.Sprintf("%dm", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%dh", int(d.Hours()))
	}
	return fmt.Sprintf("%dd", int(d.Hours())/24)
}

// Since is how long a moment is past, in the form of Short; "-" without one.
func Since(now time.Time, t *timestamppb.Timestamp) string {
	if t == nil {
		return "-"
	}
	return Short(now.Sub(t.AsTime()))
}

// Ago writes for a page how far a moment is from now: "just now", "12 min ago", "in 3 h".
func Ago(now, t time.Time) string {
	d := now.Sub(t).Truncate(5 * time.Second)
	span := strings.NewReplacer("s", " s", "m", " min", "h", " h", "d", " days").Replace(Short(d.Abs()))
	switch {
	case d.Abs() < 10*time.Second:
		return "just now"
	case d < 0:
		return "in " + span
	}
	return span + " ago"
}

// Stamp writes a moment for programs; "-" if there is none.
func Stamp(t *timestamppb.Timestamp) string { return cmp.Or(stampIf(t), "-") }

// stampIf is empty if there is none.
func stampIf(t *timestamppb.Timestamp) string {
	if t == nil {
		return ""
	}
	return t.AsTime().UTC().Format(time.RFC3339)
}

// at is the moment of a timestamp, the zero one if it is unset.
func at(t *timestamppb.Timestamp) time.Time {
	if t == nil {
		return time.Time{}
	}
	return t.AsTime()
}

// Word is a value of an enumeration without the type's name: PHASE_SERVING is "serving".
func Word(e protoreflect.Enum) string { return EnumWord(e.Descriptor(), e.Number()) }

// EnumWord is Word for a value that stands in a message.
func EnumWord(kind protoreflect.EnumDescriptor, n protoreflect.EnumNumber) string {
	value := kind.Values().ByNumber(n)
	if value == nil {
		return "unknown"
	}
	prefix := capitals.ReplaceAllString(string(kind.Name()), "${1}_${2}") + "_"
	return strings.TrimPrefix(strings.ToLower(string(value.Name())), strings.ToLower(prefix))
}

// capitals finds where a word begins within a name such as AutoscalingMode.
var capitals = regexp.MustCompile(`([a-z])([A-Z])`)

// List joins names as a sentence does.
func List(names []string) string { return api.Sentence(names) }

// Few are all of a few names, or the first and how many more.
func Few(names []string) string {
	const most, first = 4, 2
	if len(names) > most {
		return prose.List(names, first)
	}
	return List(names)
}

// WithFix writes what is the matter and what a person can do about it in one text.
func WithFix(message, fix string) string {
	if message == "" || fix == "" {
		return message + fix
	}
	return message + "; " + fix
}

func inBrackets(text string) string {
	if text == "" {
		return ""
	}
	return " (" + text + ")"
}

// Each is what write makes of each item, one after the other.
func Each[T any](items []T, write func(T) string) string {
	var b strings.Builder
	for _, item := range items {
		b.WriteString(write(item))
	}
	return b.String()
}

// lines writes each text that is not empty on a line of its own.
func lines(texts ...string) string {
	return Each(texts, func(text string) string { return strings.TrimPrefix(text+"\n", "\n") })
}

func dash(text string) string { return cmp.Or(text, "-") }

// line writes a resource as programs read it: "node: lb1 (reloads: 1, up: 3h)". The parts are names and values by turns. One without
// a value is left out, and a value without a name stands alone.
func line(subject string, parts ...any) string {
	var all []string
	for i := 0; i < len(parts); i += 2 {
		if value := fmt.Sprint(parts[i+1]); value != "" {
			all = append(all, strings.TrimPrefix(fmt.Sprint(parts[i], ": ", value), ": "))
		}
	}
	return subject + " (" + strings.Join(all, ", ") + ")\n"
}

// positive is empty for none, so that line leaves it out.
func positive[N int32 | int64](n N) any {
	if n <= 0 {
		return ""
	}
	return n
}
