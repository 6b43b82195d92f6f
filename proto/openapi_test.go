package proto_test

import (
	"encoding/json"
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi2"
	"github.com/getkin/kin-openapi/openapi2conv"
	"github.com/getkin/kin-openapi/openapi3"

	"github.com/doproxy/doproxy/proto"
)

var update = flag.Bool("update", false, "write openapi.json anew")

// TestOpenAPI holds the OpenAPI document against the .proto files: it is valid, and has every method. grpc-gateway's plugin makes one of version 2,
// which is the one that it calls stable.
//
//test:tier full (protoc plugins)
func TestOpenAPI(t *testing.T) {
	set, files := compile(t, "doproxy/v1")
	made := generate(t, "protoc-gen-openapiv2", "allow_merge=true,merge_file_name=openapi,openapi_naming_strategy=simple,"+
		"expand_slashed_path_patterns=true", set, files)
	text := strings.NewReplacer("v1.Pause", "Pause", "ClusterService.PauseBody", "PauseBody").Replace(made["openapi.swagger.json"])
	var former openapi2.T
	if err := json.Unmarshal([]byte(text), &former); err != nil {
		t.Fatal(err)
	}
	doc, err := openapi2conv.ToV3(&former)
	if err != nil {
		t.Fatal(err)
	}
	doc.Info = &openapi3.Info{Title: "doproxy", Version: "v1", Description: "The methods of the gRPC API as JSON over HTTP."}
	doc.Components.SecuritySchemes = openapi3.SecuritySchemes{
		"token": {Value: openapi3.NewSecurityScheme().WithType("http").WithScheme("bearer").WithDescription("Of `doproxy token create`.")},
	}
	doc.Security = openapi3.SecurityRequirements{{"token": {}}}
	if err := doc.Validate(t.Context()); err != nil {
		t.Error(err)
	}
	describeGateway(t, doc)
	operations := map[string]bool{}
	for _, path := range doc.Paths.Map() {
		for _, operation := range path.Operations() {
			operations[operation.OperationID] = true
		}
	}
	for _, file := range set {
		for _, service := range file.GetService() {
			for _, method := range service.GetMethod() {
				if id := service.GetName() + "_" + method.GetName(); !operations[id] {
					t.Errorf("%s has no path: give it the option google.api.http", id)
				}
			}
		}
	}
	document, err := json.MarshalIndent(doc, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	if *update {
		if err := os.WriteFile("openapi.json", append(document, '\n'), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(proto.OpenAPI) != string(document)+"\n" {
		t.Error("openapi.json is not what the .proto files say: run `make generate`")
	}
}
