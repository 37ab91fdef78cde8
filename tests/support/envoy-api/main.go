// Prints the descriptors of all linked protobuf packages as one FileDescriptorSet, with each file after its imports.
// hack/envoy-api.sh links the packages of Envoy's API.
package main

import (
	"log"
	"os"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

func add(file protoreflect.FileDescriptor, set *descriptorpb.FileDescriptorSet, added map[string]bool) {
	if added[file.Path()] {
		return
	}
	if file.IsPlaceholder() {
		log.Fatalf("%s is imported, but not linked", file.Path())
	}
	added[file.Path()] = true
	for index := range file.Imports().Len() {
		add(file.Imports().Get(index).FileDescriptor, set, added)
	}
	set.File = append(set.File, protodesc.ToFileDescriptorProto(file))
}

func main() {
	files := slices.SortedFunc(protoregistry.GlobalFiles.RangeFiles, func(a, b protoreflect.FileDescriptor) int {
		return strings.Compare(a.Path(), b.Path())
	})
	set := &descriptorpb.FileDescriptorSet{}
	added := map[string]bool{}
	for _, file := range files {
		add(file, set, added)
	}

	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(set)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := os.Stdout.Write(encoded); err != nil {
		log.Fatal(err)
	}
}
