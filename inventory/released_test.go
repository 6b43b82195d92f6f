package inventory

import (
	"bytes"
	"encoding"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/testutil/released"
)

var update = flag.Bool("update", false, "add new features to features.txt")

// releasedFile has a record of each kind, with every member set, as a released version stores it, by its key.
func releasedFile(v released.Version) string { return "testdata/released/" + v.Name() + ".json" }

// recordTypes are the types of records, by their kinds. The other kinds are raw values, which those who write them test.
var recordTypes = map[*Kind]Record{
	metaKind: new(Meta), cloudTokenKind: new(CloudToken), secretKeyKind: new(SecretKey), recoveryKeyKind: new(RecoveryKey),
	SettingsKind: new(Settings), PoolKind: new(Pool), DropletKind: new(Droplet), nodeKind: new(Node),
	memberKind: new(Member), AssignmentKind: new(Assignment), DNSKind: new(DNSRecords), pauseKind: new(Pause), confirmKind: new(Confirm),
	verifyKind: new(Verify), reportKind: new(Report), eventKind: new(Event), reloadKind: new(reload), samplesKind: new(Samples),
	autoscalerKind: new(Autoscaler), RolloutKind: new(Rollout), GenerationKind: new(Generation), StagedBackendKind: new(StagedBackend),
	deleteBatchKind: new(DeleteBatch), tokenKind: new(Token), authorityKind: new(Authority), certificateKind: new(Certificate),
	machinesKind:  new(Machines),
	auditHeadKind: new(AuditHead), RestartKind: new(RollingRestart), acmeKind: new(ACMEAccount), siteCertificateKind: new(SiteCertificate),
	incidentKind: new(Incident), upstreamKind: new(Upstream), jobKind: new(JobHistory), changeKind: new(Operation),
	webhookKind: new(WebhookProgress), firewallsKind: new(FirewallStatus), lastBackupKind: new(LastBackup),
}

// TestReleasedRecords: what released versions stored is read whole, and written with the same members, apart from placeholders.
func TestReleasedRecords(t *testing.T) {
	if released.IsRecording() {
		writeRecords(t, releasedFile(released.Newest()))
	}
	released.RunFixtures(t, "testdata/released/*.json", func(t *testing.T, file string) {
		for key, value := range readObject[json.RawMessage](t, file) {
			if got := rewritten(t, key, value); !reflect.DeepEqual(parsed(t, got), withoutPlaceholders(parsed(t, value))) {
				t.Errorf("%s is written as\n%s\nand not as\n%s", key, got, value)
			}
		}
	})
}

// withoutPlaceholders returns a parsed record in which the elements below "matchers" have taken the places of their placeholders.
func withoutPlaceholders(v any) any {
	record, _ := v.(map[string]any)
	matchers, _ := record["matchers"].(map[string]any)
	for name, elements := range matchers {
		owner := record
		if name != "pending_routes" {
			owner = record["backend"].(map[string]any)
		}
		list := owner[name].([]any)
		for i, placeholder := range list {
			path, _ := placeholder.(map[string]any)["path"].(string)
			if element := elements.(map[string]any)[path]; element != nil {
				list[i] = element
			}
		}
	}
	delete(record, "matchers")
	return v
}

// TestFormerRecords: no member is lost of the records that clusters of version 7855c8d had in each store. TestFormerData of each store
// checks that it returns them.
func TestFormerRecords(t *testing.T) {
	for _, file := range []string{"testdata/7855c8d/etcd.json", "testdata/7855c8d/raft.json"} {
		for key, value := range readObject[string](t, file) {
			key, _ = CutCluster(key)
			if kind, _ := kindOf(key); kind != nil && recordTypes[kind] == nil {
				continue // a raw value
			}
			if got := rewritten(t, key, []byte(value)); !includes(parsed(t, got), parsed(t, []byte(value))) {
				t.Errorf("%s: %s is written as\n%s\nand not as\n%s", file, key, got, value)
			}
		}
	}
}

// TestReleasedKinds: the keys of records stay, also those of raw values.
func TestReleasedKinds(t *testing.T) {
	var lines []string
	for _, kind := range kinds {
		lines = append(lines, kind.Layout)
	}
	released.Check(t, "testdata/released/kinds.txt", lines)
}

const releasedFeaturesFile = "testdata/released/features.txt"

// TestReleasedFeatures: nodes report their level, so a released feature keeps its number, and MinLevel is the level of a release.
func TestReleasedFeatures(t *testing.T) {
	var lines []string
	for i, path := range featuresOfMinLevel(t) {
		lines = append(lines, fmt.Sprintf("%03d %s", i+1, path))
	}
	for path, number := range featureNumbers {
		lines = append(lines, fmt.Sprintf("%03d %s", number, path))
	}
	released.Check(t, releasedFeaturesFile, lines)
}

// featuresOfMinLevel returns the features that every supported version knows, in their order.
func featuresOfMinLevel(t *testing.T) (paths []string) {
	t.Helper()
	text, err := os.ReadFile(releasedFeaturesFile)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		_, path, _ := strings.Cut(strings.TrimSpace(line), " ")
		paths = append(paths, path)
	}
	if len(paths) < MinLevel {
		t.Fatalf("%s has %d features, want at least MinLevel, %d", releasedFeaturesFile, len(paths), MinLevel)
	}
	return paths[:MinLevel]
}

// readObject returns the members of the JSON object in a file.
func readObject[T any](t *testing.T, file string) (members map[string]T) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &members)
	}
	if err != nil || len(members) == 0 {
		t.Fatalf("%s has %d records: %v", file, len(members), err)
	}
	return members
}

// rewritten returns a record as this version writes it after reading it. The test fails if the record is invalid or has an unknown member.
func rewritten(t *testing.T, key string, value []byte) []byte {
	t.Helper()
	kind, _ := kindOf(key)
	if recordTypes[kind] == nil {
		t.Fatalf("%s is of no kind", key)
	}
	r := reflect.New(reflect.TypeOf(recordTypes[kind]).Elem()).Interface().(Record)
	if err := decodeStored(value, r); err != nil {
		t.Errorf("%s cannot be read: %v", key, err)
	}
	if _, lost := r.header(); *lost != "" {
		t.Errorf("%s: this version does not know %s", key, *lost)
	}
	if err := r.check(); err != nil {
		t.Errorf("%s is invalid: %v", key, err)
	}
	if folder, name := r.place(); folder+name != key {
		t.Errorf("%s is stored as %s", key, folder+name)
	}
	return encode(r)
}

// writeRecords writes a record of each kind, with every member set.
func writeRecords(t *testing.T, file string) {
	t.Helper()
	all := map[string]json.RawMessage{}
	for _, kind := range kinds {
		if recordTypes[kind] == nil {
			if _, isRaw := kind.field.(anyValue); kind.field != nil && !isRaw {
				t.Fatalf("recordTypes lacks the type of %s", kind.Layout)
			}
			continue
		}
		r := reflect.New(reflect.TypeOf(recordTypes[kind]).Elem())
		setAll(t, r.Elem(), "")
		folder, name := r.Interface().(Record).place()
		all[folder+name] = encode(r.Interface())
	}
	text, err := json.MarshalIndent(all, "", "  ")
	if err == nil {
		err = os.WriteFile(file, append(text, '\n'), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestReleasedTemplateHashes: each droplet bears the hash of the template that it was made from. A version in which that of the same
// template is another one would replace all droplets, and nodes of two versions would do so in turn.
func TestReleasedTemplateHashes(t *testing.T) {
	for template, want := range map[string]string{
		`{"region":"nyc3","size":"s-1vcpu-1gb","image":"debian-12-x64"}`: "6375c6cbcb9b 6375c6cbcb9b",
		`{"region":"fra1","size":"s-2vcpu-4gb","image":"200000001","ssh_keys":["7","a1:b2"],"user_data":"#!/bin/sh\necho <b> && true\n",` +
			`"vpc":"5a4981aa-9653-4bd1-bef5-d6bff52042e4","ipv6":true,"monitoring":true,"tags":["web","prod"]}`: "2e2bad997ab9 2e2bad997ab9",
		`{"region":"fra1","size":"s-1vcpu-1gb","image":"debian-12-x64","user_data_source":"file:web.yml"}`: "30b475b0607c 30b475b0607c",
		`{"region":"","size":"","image":"debian-12-x64","variants":[{"name":"large","region":"fra1","size":"s-4vcpu-8gb","capacity":4,` +
			`"weight":100,"share":2,"priority":1},{"name":"far","region":"ams3","size":"s-2vcpu-4gb","image":"debian-13-x64","user_data":"x"}]}`: "aeae0c5ff1a2 00425821e531 2b79540bc2b0",
	} {
		var tmpl Template
		if err := json.Unmarshal([]byte(template), &tmpl); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(append(tmpl.Hashes(), tmpl.Hash()), " "); got != want {
			t.Errorf("%s has the hashes %q, want %q", template, got, want)
		}
	}
}

// parsed is what JSON says, with numbers as they are written.
func parsed(t *testing.T, value []byte) (v any) {
	d := json.NewDecoder(bytes.NewReader(value))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		t.Fatalf("%s: %v", value, err)
	}
	return v
}

// includes says whether a parsed value has all that another has.
func includes(v, part any) bool {
	switch part := part.(type) {
	case map[string]any:
		object, isObject := v.(map[string]any)
		return isObject && !slices.ContainsFunc(slices.Collect(maps.Keys(part)), func(name string) bool { return !includes(object[name], part[name]) })
	case []any:
		list, isList := v.([]any)
		return isList && slices.EqualFunc(list, part, includes)
	}
	return v == part
}

// words are the values of members that take some texts only.
var words = map[string]string{
	"balance": "leastconn", "health_path": "/health", "hosts": "a.example.com", "paths": "/a", "remote_address": "public", "locality": "prefer",
	"phase": "serving", "role": "operator", "ca": authorityPEM, "mode": "on", "scale_in_order": "oldest-first", "placement": "shares",
	"start": "manual", "powered_off": "replace", "outliers": "eject", "health_status": "200-299", "protocol": "h2",
	"path": "/b", "replace_prefix": "/c", "health_protocol": "h2", "header": "X-Preview: green", "cookie": "preview=green", "by_name": "name",
	"allow": "10.1.0.0/16", "deny": "10.1.2.0/24", "to": "https://example.net/", "proxy_protocol": "v2", "same_site": "lax",
	"except": "/b/public", "satisfy": "any", "methods": "POST", "matcher": string(NewMatcher(MatchTerm{Kind: MethodTerm, Value: "POST"})),
	"allow_origins": "https://example.net", "allow_methods": "PUT", "content_type": "text/plain", "request_headers_from": "scheme",
	"basic_auth": "$2y$05$ywt7Xl3cPyE1dlS068SWbu8la1CWjpbt9Njhfr5xyeFYu6dzcUt5C",
}

// authorityPEM is inventorytest.CA, which cannot be imported here.
const authorityPEM = `-----BEGIN CERTIFICATE-----
MIIBhTCCASugAwIBAgIUENjCSM3pEgMErteheMLTJ9RVnx0wCgYIKoZIzj0EAwIw
FzEVMBMGA1UEAwwMZG9wcm94eSB0ZXN0MCAXDTI2MTIyMzE2MjA1NVoYDzIxMjYx
MTI5MTYyMDU1WjAXMRUwEwYDVQQDDAxkb3Byb3h5IHRlc3QwWTATBgcqhkjOPQIB
BggqhkjOPQMBBwNCAAR7reAdINz3OMmO7zv7MTSi1GRrqr3lniU+mf6n/DrozhsI
GDr1M4ZGLgusJqUYispFeiUBC04eyY1/5hBfA+eco1MwUTAdBgNVHQ4EFgQUhwNK
Bal8CJWAZCuZQA3bZ0uQcLkwHwYDVR0jBBgwFoAUhwNKBal8CJWAZCuZQA3bZ0uQ
cLkwDwYDVR0TAQH/BAUwAwEB/zAKBggqhkjOPQQDAgNIADBFAiEAsK3zWKKBhGvV
4iBda9uB7F0/Vu7XSwzGs4IRptsPxpoCIDBGr8vDjTVLtErR4kPPj1ttb7iqwdpt
TDWfko2tDHtW
-----END CERTIFICATE-----
`

// setAll gives each member of a record a value that follows from the member's name alone.
func setAll(t *testing.T, v reflect.Value, name string) {
	switch value := v.Addr().Interface().(type) {
	case *time.Time:
		*value = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
		return
	case *netip.Addr:
		*value = netip.MustParseAddr("10.1.2.3")
		return
	case *netip.AddrPort:
		*value = netip.MustParseAddrPort("10.1.2.3:80")
		return
	case *Network:
		*value = Network{Prefix: netip.MustParsePrefix("10.1.0.0/16")}
		return
	case *Duration:
		*value = Duration(90 * time.Second)
		return
	case *Amount:
		*value = Percent(25)
		return
	case *json.RawMessage:
		*value = json.RawMessage("{}") // of whom the record is for
		return
	case *AccessRule: // Its JSON has the names of its fields.
	case encoding.TextUnmarshaler, json.Unmarshaler:
		if v.Kind() != reflect.Int64 {
			t.Fatalf("%s: setAll needs a value for a %s", name, v.Type())
		}
	}
	switch v.Kind() {
	case reflect.String:
		word, ok := words[name]
		if !ok {
			word = strings.ReplaceAll(name, "_", "-")
		}
		v.SetString(word)
	case reflect.Bool:
		// These exclude other members. TestReleasedKeys guards their names.
		v.SetBool(!slices.Contains([]string{"accept_any", "target_only", "strip_prefix", "system_ca", "deny"}, name))
	case reflect.Int, reflect.Int64:
		v.SetInt(7)
		if name == "status" {
			v.SetInt(308)
		}
	case reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(80)
	case reflect.Float64:
		v.SetFloat(1.5)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		setAll(t, v.Elem(), name)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		setAll(t, v.Index(0), name)
	case reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		setAll(t, key, strings.TrimPrefix(name, "basic_")) // a user's name is no hash
		setAll(t, value, name)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case reflect.Struct:
		for _, f := range reflect.VisibleFields(v.Type()) {
			member, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			if f.IsExported() && !f.Anonymous && member != "-" {
				setAll(t, v.FieldByIndex(f.Index), member)
			}
		}
	default:
		t.Fatalf("%s: setAll needs a value for a %s", name, v.Type())
	}
}
