package config

import "embed"

// schemas are written by `make generate`, because their descriptions come from comments, which the compiled program lacks.
//
//go:embed schema/*.json
var schemas embed.FS

// JSONSchema returns the JSON Schema of the files of `doproxy apply` ("pools") or of doproxy.yml ("config").
func JSONSchema(name string) ([]byte, error) { return schemas.ReadFile("schema/" + name + ".json") }
