package config

import (
	"encoding/json"
	"os"
	"reflect"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

// TestYAMLCorpus compares what doproxy reads with what another implementation of
// YAML does, for each kind of line break. testdata/yaml/corpus.mjs makes the
// expected answers.
func TestYAMLCorpus(t *testing.T) {
	data, err := os.ReadFile("testdata/yaml/corpus.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases []struct {
		Name, Text string
		Documents  []any
	}
	if err := json.Unmarshal(data, &cases); err != nil {
		t.Fatal(err)
	}
	if len(cases) < 200 {
		t.Errorf("only %d cases", len(cases))
	}
	for _, c := range cases {
		want := []any{}
		for _, doc := range c.Documents {
			if m, ok := doc.(map[string]any); !ok || m["null"] == nil { // empty documents are left out
				want = append(want, doc)
			}
		}
		for name, lineBreak := range map[string]string{"LF": "\n", "CRLF": "\r\n", "CR": "\r"} {
			p := newProblems("file")
			got := []any{}
			for _, doc := range documents(p, []byte(strings.ReplaceAll(c.Text, "\n", lineBreak))) {
				got = append(got, tree(doc))
			}
			if p.err() != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%s, %s: %q: %v\n got %v\nwant %v", c.Name, name, c.Text, p.err(), got, want)
			}
		}
	}
}

// tree has the form of corpus.json.
func tree(n *yaml.Node) any {
	switch n.Kind {
	case yaml.AliasNode:
		return tree(n.Alias)
	case yaml.SequenceNode:
		items := []any{}
		for _, item := range n.Content {
			items = append(items, tree(item))
		}
		return items
	case yaml.MappingNode:
		list := []any{}
		pairs(n, func(key, value *yaml.Node) { list = append(list, []any{tree(key), tree(value)}) })
		return map[string]any{"map": list}
	}
	kind := map[string]string{"!!null": "null", "!!bool": "boolean", "!!int": "number", "!!float": "number"}[n.ShortTag()]
	if kind == "" {
		return n.Value
	}
	return map[string]any{kind: n.Value}
}

// TestWholeFileIsRead has files of which a part was dropped, changed or refused.
func TestWholeFileIsRead(t *testing.T) {
	const spec = "{region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}"
	names := func(text string) (names []string) {
		pools, err := ParsePools("pools.yml", []byte(text))
		if err != nil {
			t.Errorf("%q: %v", text, err)
		}
		for _, p := range pools {
			names = append(names, p.Name)
		}
		return names
	}
	n1, n2 := "name: n1\ntemplate: "+spec+"\n", "name: n2\ntemplate: "+spec+"\n"
	for _, text := range []string{
		n1 + "---\n# nothing here\n---\n" + n2, n1 + "---\n---\n" + n2, "---\n---\n" + n1 + "---\n" + n2, "\ufeff" + n1 + "...\n---\n" + n2,
		"# a\n---\n# b\n---\n" + n1 + "--- # c\n" + n2,
	} {
		if got := names(text); !reflect.DeepEqual(got, []string{"n1", "n2"}) {
			t.Errorf("%q: pools %q", text, got)
		}
	}
	if c, err := Parse("doproxy.yml", []byte("---\n# nothing\n---\ncluster: prod\nnode: lb-1\nnever_lead: true\n"), nil); err != nil || c.Cluster != "prod" {
		t.Errorf("a configuration behind an empty document: %+v, %v", c, err)
	}
	for text, want := range map[string]string{
		"\"#!/bin/sh\r\n\r\n  echo\"": "#!/bin/sh\necho",
		"|\n    \techo\n":             "\techo\n",
		"|\n    a\u0085b\u2028c\n":    "a\u0085b\u2028c\n",
	} {
		text = "name: web\ntemplate:\n  region: nyc3\n  size: s-1vcpu-1gb\n  image: debian-12-x64\n  user_data: " + text
		if pools, err := ParsePools("pools.yml", []byte(text)); err != nil || pools[0].Template.UserData != want {
			t.Errorf("%q: %+v, %v", text, pools, err)
		}
	}
	pools, err := ParsePools("pools.yml", []byte("pools:\n- &p {name: n1, template: "+spec+"}\n- {<<: *p, name: n2}\n- &p {name: n3, template: "+spec+", max: 5}\n"))
	if err != nil || len(pools) != 3 || pools[1].Max != DefaultMax {
		t.Errorf("an alias before its anchor is defined anew: %+v, %v", pools, err)
	}
}
