package inventory

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
)

// Record is what a store keeps under a key of its own. The types of records implement it.
type Record interface {
	// place returns where the record is below the cluster's prefix: its kind's key, or
	// folder and the record's name there.
	place() (folder, name string)
	// check says what is wrong with a record that was read. What HAProxy's configuration
	// is made of is checked as at the API: a record may have been written by hand, and one
	// bad word makes the whole file fail, or mean more.
	check() error
	// header returns where the record has its revision, and the members that this
	// program does not know.
	header() (*Revision, *unknown)
}

// upgrader is a Record of which older versions of doproxy wrote some members otherwise.
type upgrader interface {
	// upgrade sets the members of today.
	upgrade()
}

// recordOf is a pointer to T that is a Record.
type recordOf[T any] interface {
	*T
	Record
}

func (*Meta) place() (folder, name string)         { return metaKey, "" }
func (*Settings) place() (folder, name string)     { return settingsKey, "" }
func (p *Pool) place() (folder, name string)       { return poolFolder, p.Name }
func (d *Droplet) place() (folder, name string)    { return dropletFolder, d.Pool + "/" + d.Name }
func (n *Node) place() (folder, name string)       { return nodeFolder, n.Name }
func (m *Member) place() (folder, name string)     { return memberFolder, m.Name }
func (a *Assignment) place() (folder, name string) { return assignmentFolder, a.Address.String() }
func (d *DNSRecords) place() (folder, name string) { return dnsFolder, d.FQDN }
func (*Pause) place() (folder, name string)        { return pauseKey, "" }
func (c *Confirm) place() (folder, name string)    { return confirmFolder, c.Pool }
func (*Verify) place() (folder, name string)       { return verifyKey, "" }
func (*Report) place() (folder, name string)       { return reportKey, "" }
func (e *Event) place() (folder, name string)      { return eventFolder, e.ID }
func (*reload) place() (folder, name string)       { return reloadKey, "" }
func (s *Samples) place() (folder, name string)    { return samplesFolder, s.Node }
func (a *Autoscaler) place() (folder, name string) { return autoscalerFolder, a.Pool }
func (r *Rollout) place() (folder, name string)    { return rolloutFolder, r.Pool }
func (s *StagedBackend) place() (folder, name string) {
	return stagedFolder, s.Pool
}
func (g *Generation) place() (folder, name string) {
	return generationFolder, GenerationName(g.Pool, g.Number)
}
func (a *AuditHead) place() (folder, name string) { return auditFolder, a.Node }
func (t *Token) place() (folder, name string)     { return tokenFolder, t.Name }

func (m *Meta) header() (*Revision, *unknown)       { return &m.Mod, &m.unknown }
func (s *Settings) header() (*Revision, *unknown)   { return &s.Mod, &s.unknown }
func (p *Pool) header() (*Revision, *unknown)       { return &p.Mod, &p.unknown }
func (d *Droplet) header() (*Revision, *unknown)    { return &d.Mod, &d.unknown }
func (n *Node) header() (*Revision, *unknown)       { return &n.Mod, &n.unknown }
func (m *Member) header() (*Revision, *unknown)     { return &m.Mod, &m.unknown }
func (a *Assignment) header() (*Revision, *unknown) { return &a.Mod, &a.unknown }
func (d *DNSRecords) header() (*Revision, *unknown) { return &d.Mod, &d.unknown }
func (p *Pause) header() (*Revision, *unknown)      { return &p.Mod, &p.unknown }
func (c *Confirm) header() (*Revision, *unknown)    { return &c.Mod, &c.unknown }
func (v *Verify) header() (*Revision, *unknown)     { return &v.Mod, &v.unknown }
func (r *Report) header() (*Revision, *unknown)     { return &r.Mod, &r.unknown }
func (e *Event) header() (*Revision, *unknown)      { return &e.Mod, &e.unknown }
func (r *reload) header() (*Revision, *unknown)     { return &r.Mod, &r.unknown }
func (s *Samples) header() (*Revision, *unknown)    { return &s.Mod, &s.unknown }
func (a *Autoscaler) header() (*Revision, *unknown) { return &a.Mod, &a.unknown }
func (r *Rollout) header() (*Revision, *unknown)    { return &r.Mod, &r.unknown }
func (s *StagedBackend) header() (*Revision, *unknown) {
	return &s.Mod, &s.unknown
}
func (g *Generation) header() (*Revision, *unknown) { return &g.Mod, &g.unknown }
func (a *AuditHead) header() (*Revision, *unknown)  { return &a.Mod, &a.unknown }
func (t *Token) header() (*Revision, *unknown)      { return &t.Mod, &t.unknown }

func (m *Meta) check() error {
	if m.UID == "" {
		return errors.New("no uid")
	}
	return nil
}
func (p *Pool) check() error {
	return errors.Join(ValidName(p.Name), p.Backend.validate(), validatePendingRoutes(p.PendingRoutes))
}
func (d *Droplet) check() error { return errors.Join(ValidName(d.Pool), d.validServer()) }
func (n *Node) check() error    { return checkPlainName(n.Name) }
func (m *Member) check() error {
	return errors.Join(ValidName(m.Name), validAddress("private_ipv4", m.PrivateIPv4), validAddress("public_ipv4", m.PublicIPv4))
}
func (*Settings) check() error   { return nil }
func (*Assignment) check() error { return nil }
func (*DNSRecords) check() error { return nil }
func (*Pause) check() error      { return nil }
func (*Confirm) check() error    { return nil }
func (*Verify) check() error     { return nil }
func (*Report) check() error     { return nil }
func (*Event) check() error      { return nil }
func (*reload) check() error     { return nil }
func (s *Samples) check() error  { return checkPlainName(s.Node) }
func (*Autoscaler) check() error { return nil }
func (*Rollout) check() error    { return nil }
func (*Generation) check() error { return nil }
func (s *StagedBackend) check() error {
	return errors.Join(ValidName(s.Pool), s.Former.validate())
}
func (t *Token) check() error     { return errors.Join(ValidName(t.Name), t.Role.check()) }
func (a *AuditHead) check() error { return checkPlainName(a.Node) }

// checkPlainName refuses what would belong under another key. What else a name may be is
// for those who make one to say.
func checkPlainName(name string) error {
	if name == "" || strings.Contains(name, "/") {
		return fmt.Errorf("%q is not a name", name)
	}
	return nil
}

// RecordError says what is wrong with the record of a key.
type RecordError struct {
	Key string
	Err error
}

func (e *RecordError) Error() string { return e.Key + ": " + e.Err.Error() }

// Unwrap returns what is wrong, without the key.
func (e *RecordError) Unwrap() error { return e.Err }

// Decode reads a record: Decode[Pool](keys, kv). Its error is a *RecordError: the value is not
// such a record, or belongs under another key.
func Decode[T any, R recordOf[T]](keys Keys, kv KV) (*T, error) {
	r := R(new(T))
	mod, _ := r.header()
	err := decodeStored(kv.Value, r)
	if err == nil {
		if folder, name := r.place(); keys.prefix+folder+name != kv.Key {
			err = fmt.Errorf("the record contains the name %q", name)
		}
		if p, ok := any(r).(*Pool); ok {
			markInvalidRules(p.Backend.Access)
		}
		err = errors.Join(err, r.check())
	}
	if err != nil {
		return nil, &RecordError{kv.Key, err}
	}
	*mod = kv.Mod
	if old, ok := any(r).(upgrader); ok {
		old.upgrade()
	}
	return r, nil
}

// upgrade sets EarlyDeath in a record that was written before that member was: Reason had
// the words of it.
func (p *Pool) upgrade() {
	at := strings.Index(p.Reason, "early death: ")
	if p.EarlyDeath == "" && p.Failures > 0 && at >= 0 {
		died, _, isStopped := strings.Cut(p.Reason[at:], " the cause and ") // what to do followed it
		if isStopped {
			died = died[:strings.LastIndexByte(died, ';')]
		}
		p.EarlyDeath = died
	}
}

// decodeLoose reads one JSON value with nothing after it.
func decodeLoose(value []byte, into any) error {
	dec := json.NewDecoder(bytes.NewReader(value))
	if err := dec.Decode(into); err != nil {
		return readable(err)
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return errors.New("more than one JSON value")
	}
	return nil
}

func readable(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("the JSON is truncated")
	}
	return err
}

// encode writes a record as one line of JSON. It panics on what JSON cannot
// hold, a price of NaN or a year past 9999, which only a bug can bring here.
func encode(v any) []byte {
	value, err := marshal(v)
	if err == nil {
		if r, ok := v.(Record); ok {
			_, unknown := r.header()
			value, err = unknown.mergeInto(value)
		}
	}
	if err != nil {
		panic(fmt.Sprintf("inventory: encoding %T: %v", v, err))
	}
	return value
}

// marshal leaves <, > and & as they are: records are read with etcdctl, not
// put into web pages.
func marshal(v any) ([]byte, error) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return nil, err
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), nil
}
