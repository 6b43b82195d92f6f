package scaffold

import (
	_ "embed"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/template"
	"unicode"

	"go.yaml.in/yaml/v4"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// SchemaFile is the JSON Schema to which a pool file refers editors. It belongs in the same folder.
const SchemaFile = "doproxy.schema.json"

// SecretsFile is where a pool file expects the values of its secrets.
const SecretsFile = "secrets.env"

// PasswordFile is where a pool file expects the password of a private registry.
const PasswordFile = "registry.token"

//go:embed pools.yml.tmpl
var poolFile string

// File returns the pool file.
func (a *App) File() ([]byte, error) {
	t := template.New("")
	render := func(name string, data any) (string, error) {
		var out strings.Builder
		err := t.ExecuteTemplate(&out, name, data)
		return out.String(), err
	}
	_, err := t.Funcs(template.FuncMap{
		"yaml":    scalar,
		"list":    func(words []string) string { return "[" + strings.Join(lists.Map(words, scalar), ", ") + "]" },
		"join":    strings.Join,
		"oneLine": oneLine,
		"render":  render,
		"disable": func(pool string) string { return strings.ReplaceAll(pool, "\n  ", "\n  # ") },
		"schema":  func() string { return SchemaFile },
		"secrets": func() string { return SecretsFile },
		"token":   func() string { return PasswordFile },
		"size":    func() string { return inventory.DefaultContainerSize },
	}).Parse(poolFile)
	if err != nil {
		return nil, fmt.Errorf("parsing the template of the pool file: %w", err)
	}

	text, err := render("", a)
	if err != nil {
		return nil, fmt.Errorf("writing the pool file: %w", err)
	}
	return []byte(text), nil
}

// Check returns what apply would say about the pool file, once its secrets exist.
func (a *App) Check(name string) (warnings []string) {
	withoutSecrets := *a
	withoutSecrets.Source.Secrets = nil
	data, err := withoutSecrets.File()
	if err != nil {
		return []string{err.Error()}
	}
	document, err := config.ParseDocument(name, data)
	if err != nil {
		return lists.Map(strings.Split(err.Error(), "\n"), func(problem string) string { return "apply will reject " + problem })
	}

	for i := range document.Pools {
		for _, c := range conflict.FindInContainer(&document.Pools[i].PoolSpec) {
			warnings = append(warnings, "pool "+c.Pool+": "+c.Field+": "+c.Text())
		}
	}
	return slices.Concat(document.Warnings, warnings)
}

// oneLine keeps a text from ending the comment that it is in.
func oneLine(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, text)
}

// scalar returns a text as YAML, with quotes if it would otherwise be read as something else, such as a number or an alias.
func scalar(text string) string {
	if oneLine(text) != text {
		return strconv.Quote(text)
	}
	if strings.ContainsAny(text, "$`") { // single quotes tell apply that no expansion is expected
		return "'" + strings.ReplaceAll(text, "'", "''") + "'"
	}

	var list []any
	err := yaml.Unmarshal([]byte("["+text+"]"), &list)
	readsAsItself := err == nil && len(list) == 1 && list[0] == text
	if readsAsItself && !strings.Contains(text, ":") {
		return text
	}
	return strconv.Quote(text)
}
