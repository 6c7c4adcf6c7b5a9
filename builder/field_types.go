package main

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
)

// fieldType is what a build knows about the type of a field. The zero value is an unknown type.
type fieldType struct {
	// builtIn is the Go type, for the kinds of Kubernetes.
	builtIn reflect.Type
	// schema is the OpenAPI schema, for kinds that the same build defines.
	schema record
	// isElement is true for an item of a list and an entry of a map with free keys.
	isElement bool
}

// fieldTypes holds the schemas of the CustomResourceDefinitions of a build.
type fieldTypes map[schema.GroupVersionKind]record

func newFieldTypes(objects []object) fieldTypes {
	types := fieldTypes{}
	for _, built := range objects {
		if !bytes.Contains(built.Object, []byte(`"kind":"CustomResourceDefinition"`)) {
			continue
		}
		spec := built.decoded().at("spec")
		versions, _ := spec["versions"].([]any)
		for _, item := range versions {
			version, _ := item.(map[string]any)
			kind := schema.GroupVersionKind{
				Group: spec.text("group"), Version: record(version).text("name"), Kind: spec.at("names").text("kind"),
			}
			types[kind] = record(version).at("schema").at("openAPIV3Schema")
		}
	}
	return types
}

// of returns the type of a whole object.
func (t fieldTypes) of(fields record) fieldType {
	kind := schema.FromAPIVersionAndKind(fields.text("apiVersion"), fields.text("kind"))
	return fieldType{builtIn: scheme.Scheme.AllKnownTypes()[kind], schema: t[kind]}
}

// conventionalFields have the same type in every kind that has them.
var conventionalFields = map[string]reflect.Type{
	"metadata":       reflect.TypeFor[metav1.ObjectMeta](),
	"containers":     reflect.TypeFor[[]corev1.Container](),
	"initContainers": reflect.TypeFor[[]corev1.Container](),
	"matchLabels":    reflect.TypeFor[map[string]string](),
	"stringData":     reflect.TypeFor[map[string]string](),
}

// entry returns the type of a field of this map.
func (f fieldType) entry(name string) fieldType {
	if goType := f.goType(); goType != nil && goType.Kind() == reflect.Map {
		return fieldType{builtIn: goType.Elem(), isElement: true}
	} else if field := structField(goType, name); field != nil {
		return fieldType{builtIn: field}
	}
	if property := f.schema.at("properties").at(name); property != nil && name != "metadata" {
		return fieldType{schema: property}
	}
	if entries := f.schema.at("additionalProperties"); entries != nil {
		return fieldType{schema: entries, isElement: true}
	}
	return fieldType{builtIn: conventionalFields[name]}
}

// item returns the type of the items of this list.
func (f fieldType) item() fieldType {
	if goType := f.goType(); goType != nil && goType.Kind() == reflect.Slice {
		return fieldType{builtIn: goType.Elem(), isElement: true}
	}
	return fieldType{schema: f.schema.at("items"), isElement: true}
}

func (f fieldType) isKnown() bool { return f.goType() != nil || f.schema.text("type") != "" }

func (f fieldType) isBase64() bool { return f.builtIn == reflect.TypeFor[[]byte]() }

func (f fieldType) isText() bool {
	if goType := f.goType(); goType != nil {
		return goType.Kind() == reflect.String || f.isBase64()
	}
	return f.schema.text("type") == "string"
}

// goType is nil for types with a JSON form of their own, such as a quantity, which is a number or a string.
func (f fieldType) goType() reflect.Type {
	goType := f.builtIn
	if goType != nil && goType.Kind() == reflect.Pointer {
		goType = goType.Elem()
	}
	if goType == nil || reflect.PointerTo(goType).Implements(reflect.TypeFor[json.Unmarshaler]()) {
		return nil
	}
	return goType
}

// structField finds a field by its name in JSON, in inlined structs too.
func structField(parent reflect.Type, name string) reflect.Type {
	if parent == nil || parent.Kind() != reflect.Struct {
		return nil
	}
	for field := range parent.Fields() {
		tagged, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if tagged == "" && field.Anonymous {
			if inlined := structField(field.Type, name); inlined != nil {
				return inlined
			}
		} else if tagged == name {
			return field.Type
		}
	}
	return nil
}
