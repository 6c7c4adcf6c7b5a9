package main

import (
	"bytes"
	"encoding/json"
)

// record is a decoded object, or a map in one.
type record map[string]any

// decoded is nil for anything but a map. regraft reports that later.
func (o object) decoded() record {
	var it record
	decoder := json.NewDecoder(bytes.NewReader(o.Object))
	decoder.UseNumber()
	_ = decoder.Decode(&it)
	return it
}

func (r record) encoded() json.RawMessage {
	// It was JSON before.
	content, _ := json.Marshal(r)
	return content
}

func (r record) at(name string) record {
	inner, _ := r[name].(map[string]any)
	return inner
}

func (r record) records(name string) (all []record) {
	items, _ := r[name].([]any)
	for _, item := range items {
		fields, _ := item.(map[string]any)
		all = append(all, fields)
	}
	return all
}

func (r record) text(name string) string {
	value, _ := r[name].(string)
	return value
}

func (r record) name() string { return r.at("metadata").text("name") }

func (r record) identity() string {
	return r.text("kind") + " " + r.at("metadata").text("namespace") + "/" + r.name()
}

// identityAsHook also tells apart hooks that share a name and run on different occasions.
func (r record) identityAsHook() string {
	annotations := r.at("metadata").at("annotations")
	return r.identity() + " " + annotations.text("helm.sh/hook") + " " + annotations.text("argocd.argoproj.io/hook")
}

func (o *object) annotate(name, value string) {
	it := o.decoded()
	if it == nil {
		return
	}
	inner := it
	for _, field := range []string{"metadata", "annotations"} {
		if inner.at(field) == nil {
			inner[field] = map[string]any{}
		}
		inner = inner.at(field)
	}
	inner[name] = value
	o.Object = it.encoded()
}
