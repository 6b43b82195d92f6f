package config

import (
	"cmp"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/inventory/schema"
)

// keywords is a JSON Schema, or a part of one.
type keywords = map[string]any

// TestSchemasMatchKeyTables fails when the JSON Schemas differ from the declarations. `make generate` writes them.
func TestSchemasMatchKeyTables(t *testing.T) {
	w := schemaWriter{}
	for _, r := range keyRows(t) {
		w[r.key] = r
	}
	pool := keywords{"$ref": "#/definitions/pool"}
	file := func() keywords {
		s := w.object("", reflect.TypeFor[File]())
		s["properties"].(keywords)["pools"].(keywords)["items"] = pool
		return s
	}
	document := file()
	for _, key := range []string{backupKey, certificatesKey, recoveryKey, nodeSettingsKey} {
		document["properties"].(keywords)[key] = keywords{"description": "Written by `doproxy backup`."}
	}
	var hasClusterKey []keywords
	for _, key := range clusterKeys {
		hasClusterKey = append(hasClusterKey, keywords{"required": []string{key}})
	}
	for name, s := range map[string]keywords{"config": file(), "pools": {"if": keywords{"anyOf": hasClusterKey}, "then": document, "else": pool}} {
		s["$schema"], s["title"] = "http://json-schema.org/draft-07/schema#", "doproxy "+name // the draft that all editors support
		s["definitions"] = keywords{"pool": w.object("pools[]", reflect.TypeFor[PoolFile]())}
		text, err := json.MarshalIndent(s, "", " ")
		if err != nil {
			t.Fatal(err)
		}
		compare(t, "schema/"+name+".json", func(string) string { return string(text) + "\n" })
	}
}

// schemaWriter describes what the decoder accepts, in which null is the same as an omitted key. It has the reference's rows by key.
type schemaWriter map[string]row

func (w schemaWriter) object(path string, of reflect.Type) keywords {
	properties := keywords{}
	var required []string
	names, keys := keysIn(of)
	for _, name := range names {
		k, at := keys[name], join(path, name)
		s := keywords{"type": []string{"string", "null"}}
		if !k.isFile {
			s = w.field(at, k.Field, of.FieldByIndex(k.Index).Type.Kind())
		}
		switch r := w[at]; {
		case r.unset == "required":
			s["description"] = r.meaning
			if !k.IsOptional() && k.Tag.Get("file") == "" && of.FieldByIndex(k.Index).Type == k.Type {
				required = append(required, name)
			}
		case r.meaning != "":
			s["description"] = strings.TrimSpace(r.meaning + " " + declaredOf(k.Field, cmp.Or(r.unset, "none")))
		}
		properties[name] = s
	}
	s := keywords{"type": []string{"object", "null"}, "properties": properties, "additionalProperties": false}
	if required != nil {
		s["required"] = required
	}
	return s
}

func (w schemaWriter) field(path string, f *schema.Field, kind reflect.Kind) keywords {
	switch {
	case f.IsList() && f.IsStruct():
		return keywords{"type": []string{"array", "null"}, "items": w.object(path+"[]", f.Type)}
	case kind == reflect.Slice: // a lone scalar is a list of one
		return keywords{"anyOf": []keywords{{"type": "array", "items": scalarSchema(f)}, scalarSchema(f)}}
	case kind == reflect.Map:
		return keywords{"type": []string{"object", "null"}, "additionalProperties": scalarSchema(f)}
	case f.IsStruct():
		return w.object(path, f.Type)
	}
	return scalarSchema(f)
}

func scalarSchema(f *schema.Field) keywords {
	enum := func(words []string) keywords {
		var values []any
		if slices.Contains(words, "on") {
			values = []any{true, false}
		}
		for _, word := range words {
			values = append(values, word)
		}
		return keywords{"enum": append(values, nil)}
	}
	switch zero := reflect.Zero(f.Type); {
	case len(f.OneOf) > 0:
		return enum(f.OneOf)
	case f.Type.Kind() == reflect.Bool:
		return enum(slices.Sorted(maps.Keys(switches)))
	case isDuration(f.Type):
		return keywords{"type": []string{"string", "null"}, "pattern": `^(0|([0-9.]+ *[a-zA-Zµ]+ *)+)$`}
	case f.Type == moneyType, zero.CanFloat():
		return numberSchema(f, "number", `^-?[0-9.]+$`)
	case zero.CanInt(), zero.CanUint():
		return numberSchema(f, "integer", `^-?[0-9]+$`)
	case f.Type.Kind() == reflect.Struct, f.Type == secretType, f.Tag.Get("number")+f.Tag.Get("check")+f.Tag.Get("checked") != "":
		return keywords{"type": []string{"string", "number", "boolean", "null"}}
	}
	return keywords{"type": []string{"string", "null"}}
}

// numberSchema accepts a number within the field's bounds, or one in quotes that matches a pattern.
func numberSchema(f *schema.Field, kind, quoted string) keywords {
	s := keywords{"type": []string{kind, "string", "null"}, "pattern": quoted}
	for tag, keyword := range map[string]string{"min": "minimum", "max": "maximum"} {
		if bound, err := strconv.ParseFloat(f.Tag.Get(tag), 64); err == nil {
			s[keyword] = bound
		}
	}
	if f.Tag.Get("zero") != "" {
		s["minimum"] = 0
	}
	return s
}
