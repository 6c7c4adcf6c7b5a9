package main

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"slices"
)

// protocol rises when a message changes its meaning; the other side refuses what it does not know.
const protocol = 1

// maxMessage bounds one message in bytes: 10,000 objects of 10 KB, with room.
const maxMessage = 128 << 20

// message is what this program says: one of its fields.
type message struct {
	// Ready comes once, first.
	Ready *ready `json:"ready,omitempty"`
	// Look asks what stands at paths; the answer is a list of nodes in the same order.
	Look []ask `json:"look,omitempty"`
	// Running names the file that the build has reached, if the request asks for that. It gets no answer.
	Running string `json:"running,omitempty"`
	// Built ends a build.
	Built *built `json:"built,omitempty"`
}

type ready struct {
	Protocol int `json:"protocol"`
	// Unconfined says which guards this system does not have.
	Unconfined []string `json:"unconfined,omitempty"`
}

// ask names a path from the repository's root.
type ask struct {
	Path string `json:"path"`
	// List asks for the names in a folder, too.
	List bool `json:"list,omitempty"`
}

// node is what stands at a path, links followed. Without a field but At it is a folder whose names nobody asked for.
type node struct {
	// At is where it is itself; empty when there is nothing.
	At string `json:"at,omitempty"`
	// Text is a file's content; Data the same when it is no UTF-8.
	Text *string `json:"text,omitempty"`
	Data []byte  `json:"data,omitempty"`
	// Names are those in a folder.
	Names []entry `json:"names,omitempty"`
	// Lost says why something is there and is not given.
	Lost string `json:"lost,omitempty"`
}

type entry struct {
	Name   string `json:"name"`
	Folder bool   `json:"folder,omitempty"`
}

// request asks for one build.
type request struct {
	// Path is the folder to build, from the repository's root.
	Path string `json:"path"`
	Tool tool   `json:"tool"`
	// PatienceMs is how long the build may take; who asked ends this process a little later.
	PatienceMs int64             `json:"patienceMs"`
	Decryption *decryption       `json:"decryption,omitempty"`
	Helm       helmOptions       `json:"helm"`
	Kustomize  kustomizeOptions  `json:"kustomize"`
	Substitute substituteOptions `json:"substitute"`
	Deployer   deployerOptions   `json:"deployer"`
	// Existing asks for the objects with the generated values of one cluster.
	Existing *existing `json:"existing,omitempty"`
	// ReportsFiles asks for Running messages, which an older regraft does not understand.
	ReportsFiles bool `json:"reportsFiles,omitempty"`
}

type tool string

const (
	toolKustomize tool = "kustomize"
	toolHelm      tool = "helm"
	// toolSOPS reads one manifest: the path is a file.
	toolSOPS tool = "sops"
	// toolSet fills the templates of an ApplicationSet or a ResourceSet.
	toolSet tool = "set"
)

type built struct {
	Objects  []object  `json:"objects,omitempty"`
	Problems []problem `json:"problems,omitempty"`
	// Reads says what a chart reads of its context, and Assumed what a build without a cluster takes for that.
	Reads   chartReads `json:"reads"`
	Assumed string     `json:"assumed,omitempty"`
	// SecretReferences are the images and the chart labels in Objects that depend on a decrypted value.
	SecretReferences []string `json:"secretReferences,omitempty"`
	// Ends says that this process ends with this answer.
	Ends bool `json:"ends,omitempty"`
}

// object is one object and where it comes from.
type object struct {
	Object json.RawMessage `json:"object"`
	Origin place           `json:"origin"`
}

// place is in a file of the repository; lines and columns count from 1, 0 means the whole file.
type place struct {
	File   string `json:"file"`
	Line   int    `json:"line,omitempty"`
	Column int    `json:"column,omitempty"`
}

// problem is what is wrong with the input, where, and what to do about it.
type problem struct {
	Place   place  `json:"place"`
	Warning bool   `json:"warning,omitempty"`
	Reason  string `json:"reason"`
	Message string `json:"message"`
	Action  string `json:"action"`
	// isCertain says that no other values could avoid it.
	isCertain bool
}

func (p *problem) Error() string { return p.Message }

// receive reads one message: four bytes with its length, big endian, and that many bytes of JSON.
func receive(from *bufio.Reader) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(from, head[:]); err != nil {
		return nil, err
	}
	length := binary.BigEndian.Uint32(head[:])
	if length > maxMessage {
		return nil, fmt.Errorf("a message of %d bytes is longer than %d", length, maxMessage)
	}
	body := make([]byte, length)
	_, err := io.ReadFull(from, body)
	return body, err
}

func send(to io.Writer, what message) error {
	parts, err := encode(what)
	if err != nil {
		return err
	}
	length := 0
	for _, part := range parts {
		length += len(part)
	}
	if length > maxMessage {
		return errTooLong
	}
	_, err = to.Write(slices.Concat(slices.Insert(parts, 0, binary.BigEndian.AppendUint32(nil, uint32(length)))...))
	return err
}

// encode returns the JSON of a message in parts. Objects are JSON already, and json.Marshal would check each of their bytes.
func encode(what message) ([][]byte, error) {
	if what.Built == nil || len(what.Built.Objects) == 0 {
		whole, err := json.Marshal(what)
		return [][]byte{whole}, err
	}
	var parts [][]byte
	before := `{"built":{"objects":[`
	for _, built := range what.Built.Objects {
		if built.Object == nil {
			built.Object = []byte("null")
		}
		// A place is always JSON.
		origin, _ := json.Marshal(built.Origin)
		parts = append(parts, []byte(before+`{"object":`), built.Object, fmt.Appendf(nil, `,"origin":%s}`, origin))
		before = ","
	}
	rest := *what.Built
	rest.Objects = nil
	// It has at least the field `reads`.
	fields, err := json.Marshal(rest)
	return append(parts, fmt.Appendf(nil, "],%s}", bytes.TrimPrefix(fields, []byte("{")))), err
}

var errTooLong = fmt.Errorf("the answer is longer than %d bytes", maxMessage)
