package condition

// Tone says how a person should take an event.
type Tone int

// The tones.
const (
	Unset   Tone = iota
	Routine      // ordinary work
	Success      // something is complete, or works again
	Caution      // something is removed or held up
	Failure      // something has failed
)

// ToneOf returns the tone of a type's events. Unless its entry has one, a condition's follows from its severity, and any other is Routine.
func ToneOf[T ~string](t T) Tone {
	switch e := Of(t); {
	case e.Tone != Unset:
		return e.Tone
	case !e.IsCondition(), e.Severity == Info:
		return Routine
	case e.Severity == Critical:
		return Failure
	}
	return Caution
}
