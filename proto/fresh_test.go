// Package proto_test holds the committed Go code against the .proto files.
package proto_test

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/protoutil"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/pluginpb"

	"github.com/doproxy/doproxy/internal/testutil/need"
)

// TestGeneratedCodeIsFresh runs the generators on the .proto files as buf would
// and compares every byte with what is committed. buf itself is not needed.
//
//test:tier full (protoc plugins)
func TestGeneratedCodeIsFresh(t *testing.T) {
	set, files := compile(t, "doproxy/v1", "doproxy/store/v1")
	for _, plugin := range []string{"protoc-gen-go", "protoc-gen-go-grpc"} {
		t.Run(plugin, func(t *testing.T) {
			for name, want := range generate(t, plugin, "paths=source_relative", set, files) {
				have, err := os.ReadFile(name)
				if err != nil || !bytes.Equal(have, []byte(want)) {
					t.Errorf("%s is not what %s makes of the .proto files: run `make generate` (%v)", name, plugin, err)
				}
			}
		})
	}
}

// compile returns the .proto files of folders, and all files that they need.
func compile(t *testing.T, folders ...string) (set []*descriptorpb.FileDescriptorProto, files []string) {
	t.Helper()
	for _, folder := range folders {
		found, err := filepath.Glob(folder + "/*.proto")
		if err != nil || len(found) == 0 {
			t.Fatalf("%s has no .proto files: %v", folder, err)
		}
		files = append(files, found...)
	}
	compiler := protocompile.Compiler{
		Resolver:       protocompile.WithStandardImports(&protocompile.SourceResolver{}),
		SourceInfoMode: protocompile.SourceInfoStandard,
	}
	compiled, err := compiler.Compile(context.Background(), files...)
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	var add func(protoreflect.FileDescriptor)
	add = func(f protoreflect.FileDescriptor) {
		if seen[f.Path()] {
			return
		}
		seen[f.Path()] = true
		for i := range f.Imports().Len() {
			add(f.Imports().Get(i).FileDescriptor)
		}
		set = append(set, protoutil.ProtoFromFileDescriptor(f))
	}
	for _, f := range compiled {
		add(f)
	}
	return set, files
}

func generate(t *testing.T, plugin, options string, set []*descriptorpb.FileDescriptorProto, files []string) map[string]string {
	t.Helper()
	request, err := proto.Marshal(&pluginpb.CodeGeneratorRequest{
		FileToGenerate: files,
		ProtoFile:      set,
		Parameter:      &options,
	})
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(need.Built(t, plugin))
	cmd.Stdin, cmd.Stderr = bytes.NewReader(request), os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	var response pluginpb.CodeGeneratorResponse
	if err := proto.Unmarshal(out, &response); err != nil {
		t.Fatal(err)
	}
	if response.Error != nil {
		t.Fatal(*response.Error)
	}
	made := map[string]string{}
	for _, f := range response.File {
		made[f.GetName()] = f.GetContent()
	}
	return made
}
