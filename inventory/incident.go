package inventory

import "time"

const incidentFolder = "incidents/"

// Incident is a problem that was announced to webhooks and has not resolved yet.
type Incident struct {
	// ID is a hash of the key, so that a retried write cannot open the incident twice.
	ID string `json:"id"`
	// Condition is the problem at that time. Its Key is the incident's.
	Condition Condition `json:"condition"`
	Severity  string    `json:"severity"`
	// HadErrors means that a pool which was down has also failed requests while its health checks passed.
	HadErrors bool `json:"had_errors,omitempty"`
	// Became is the other form that an outage has taken since it began, such as pool.down after pool.errors.
	Became EventType `json:"became,omitempty"`
	// IsSilenced means that the incident is announced again if it outlasts its silence.
	IsSilenced bool `json:"silenced,omitempty"`

	Mod Revision `json:"-"`

	unknown unknown
}

func (i *Incident) place() (folder, name string)  { return incidentFolder, i.ID }
func (i *Incident) header() (*Revision, *unknown) { return &i.Mod, &i.unknown }
func (i *Incident) check() error                  { return ValidName(i.ID) }

// Silence mutes the incidents of a pool or node until a time.
type Silence struct {
	Until  time.Time `json:"until"`
	Reason string    `json:"reason,omitempty"`
}

// MaxSilence is how long a silence may last.
const MaxSilence = 30 * 24 * time.Hour

// IsActive reports whether there is a silence that has not expired. One that ends too late was dated by a wrong clock, and mutes nothing.
func (s *Silence) IsActive(now time.Time) bool {
	return s != nil && now.Before(s.Until) && s.Until.Sub(now) <= MaxSilence+maxClockDifference
}
