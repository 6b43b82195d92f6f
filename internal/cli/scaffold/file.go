package scaffold

import (
	"bytes"
	_ "embed"
	"fmt"
	"strconv"
	"strings"
	"text/template"

	"go.yaml.in/yaml/v4"

	"github.com/doproxy/doproxy/inventory"
)

// SchemaFile is the JSON Schema to which a pool file refers editors. It belongs in the same folder.
const SchemaFile = "doproxy.schema.json"

//go:embed pools.yml.tmpl
var poolFile string

// File returns the pool file.
func (a *App) File() ([]byte, error) {
	t, err := template.New("").Funcs(template.FuncMap{
		"yaml":   scalar,
		"schema": func() string { return SchemaFile },
		"size":   func() string { return inventory.DefaultContainerSize },
	}).Parse(poolFile)
	if err != nil {
		return nil, fmt.Errorf("parsing the template of the pool file: %w", err)
	}

	var out bytes.Buffer
	if err := t.Execute(&out, a); err != nil {
		return nil, fmt.Errorf("writing the pool file: %w", err)
	}
	return out.Bytes(), nil
}

// scalar returns a text as YAML, with quotes if it would otherwise be read as something else, such as a number or an alias.
func scalar(text string) string {
	var list []any
	err := yaml.Unmarshal([]byte("["+text+"]"), &list)
	readsAsItself := err == nil && len(list) == 1 && list[0] == text
	if readsAsItself && !strings.Contains(text, ":") {
		return text
	}
	return strconv.Quote(text)
}
