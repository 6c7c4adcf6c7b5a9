package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"testing"
)

func TestASentMessageIsTheJSONOfItsType(t *testing.T) {
	objects := []object{{json.RawMessage(`{"a":["é"]}`), place{File: `a"b`, Line: 1}}, {nil, place{File: "c"}}}
	for _, sent := range []message{
		{Look: []ask{{Path: "a"}}},
		{Built: &built{Problems: []problem{{Reason: "A"}}}},
		{Built: &built{Objects: objects[:1]}},
		{Built: &built{Objects: objects, Problems: []problem{{Warning: true}}, Assumed: "b"}},
	} {
		var pipe bytes.Buffer
		if err := send(&pipe, sent); err != nil {
			t.Fatal(err)
		}
		body, err := receive(bufio.NewReader(&pipe))
		if expected, _ := json.Marshal(sent); err != nil || !bytes.Equal(body, expected) {
			t.Errorf("%s is not %s (%v)", body, expected, err)
		}
	}
}
