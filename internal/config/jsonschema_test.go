package config

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v4"
)

// schemaValidator compiles a schema, which also checks it against its draft, and returns a function that validates YAML.
func schemaValidator(t *testing.T, name string) func(text []byte) error {
	t.Helper()
	data, err := JSONSchema(name)
	if err != nil {
		t.Fatal(err)
	}
	doc, err := jsonschema.UnmarshalJSON(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	compiler := jsonschema.NewCompiler()
	if err := compiler.AddResource(name, doc); err != nil {
		t.Fatal(err)
	}
	compiled := compiler.MustCompile(name)
	return func(text []byte) error {
		var value any
		if err := yaml.Unmarshal(text, &value); err != nil {
			t.Fatal(err)
		}
		return compiled.Validate(value)
	}
}

// TestSchemasAcceptEveryKey validates the files that set every key, of this version and of the released ones.
func TestSchemasAcceptEveryKey(t *testing.T) {
	files := map[string][]byte{"the uncommented example": uncommentedExample(t)}
	names, _ := filepath.Glob("testdata/released/*.yml")
	for _, name := range append(names, example) {
		var err error
		if files[name], err = os.ReadFile(name); err != nil {
			t.Fatal(err)
		}
	}
	for _, kind := range []string{"config", "pools"} {
		validate := schemaValidator(t, kind)
		for name, text := range files {
			if err := validate(text); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		for _, bad := range []string{"stor: raft", "store: consul", "haproxy: {bnd: []}", "audit: {files: 1}", "lease_ttl: 2"} {
			if validate([]byte("pools: []\n"+bad)) == nil {
				t.Errorf("schema %s accepts %s", kind, bad)
			}
		}
	}
}

func TestPoolSchemaAgreesWithApply(t *testing.T) {
	const template = "template: {region: nyc3, size: s-1vcpu-1gb, image: 4711}\n"
	const pool = "name: web\n" + template
	validate := schemaValidator(t, "pools")
	for isGood, texts := range map[bool][]string{
		true: {
			pool, pool + "backend:", pool + `backend: {port: "8080", hosts: a.test, https_only: no, timeout: 1m 30s}`,
			pool + "max: 9\nautoscaling: {mode: on, requests_per_second: 7.5}", "ingress: {https: {}}", "limits: {cost_hourly: 0.5}",
			"backup: {cluster: a}\nlimits: {droplets: 9}",
			"name: web\ntemplate: {image: a, variants: [{region: nyc3, size: a}, {region: nyc3, size: b}]}",
		},
		false: {
			template, pool + "bakend: {}", pool + "max: many", pool + "max: 1.5", pool + "backend: {port: 70000}", pool + "backend: [a]",
			pool + "backend: {balance: fastest}", pool + "backend: {timeout: 30}", pool + "backend: {timeout: soon}",
			pool + "backend: {https_only: maybe}", pool + "backend: {hosts: {a: b}}", "pools: [{nme: web}]", "ingress: {htps: {}}",
			"notifications: {webhooks: [{name: a, format: slack}]}",
		},
	} {
		for _, text := range texts {
			_, parseErr := parseDocument("pool.yml", []byte(text), docsWorld())
			if err := validate([]byte(text)); (err == nil) != isGood || (parseErr == nil) != isGood {
				t.Errorf("%s\nschema: %v\napply: %v", text, err, parseErr)
			}
		}
	}
}
