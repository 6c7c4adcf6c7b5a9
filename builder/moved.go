package main

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// departed is a generated field that the cluster has and the chart no longer writes.
type departed struct {
	owner, pointer, mark, text string
}

// findMovedValues gives each new field the value of its predecessor, if it has one.
func (k *keeper) findMovedValues() {
	added := slices.DeleteFunc(slices.Clone(k.fields), func(f *field) bool { return f.live != "" || !f.isState() })
	if len(added) == 0 {
		return
	}
	if k.first.ledger.usesLookup {
		k.followLookups(added)
	}
	gone := k.departedFields()
	// From the best evidence to the weakest: the same draw, the same name, a new name in the same object.
	for _, isSuccessor := range []func(f *field, old departed) bool{
		func(f *field, old departed) bool { return marksOf(k.decoded[f.object])[f.pointer] == old.mark },
		func(f *field, old departed) bool { return fieldName(f.pointer) == fieldName(old.pointer) },
		func(f *field, old departed) bool {
			return k.liveOf(k.decoded[f.object]).identity() == old.owner && len(f.seeded) == len(old.text)
		},
	} {
		gone = slices.DeleteFunc(gone, func(old departed) bool {
			successors := slices.DeleteFunc(slices.Clone(added), func(f *field) bool { return f.live != "" || !isSuccessor(f, old) })
			if len(successors) == 0 || slices.ContainsFunc(successors, func(f *field) bool { return f.seeded != successors[0].seeded }) {
				return false
			}
			for _, f := range successors {
				f.live = old.text
			}
			return true
		})
	}
}

// followLookups takes over the live values that the chart itself copies with `lookup`.
func (k *keeper) followLookups(added []*field) {
	withLookup := k.newPass()
	withLookup.ledger.lookup = k.liveObject
	looked, isLive := k.paired(withLookup.run()), map[string]bool{}
	for _, live := range k.live {
		for _, text := range allTextsOf(live) {
			isLive[text] = true
		}
	}
	for _, f := range added {
		if text := looked[f.object][f.pointer]; text != f.seeded && isLive[text] {
			f.live = text
		}
	}
}

func (k *keeper) departedFields() []departed {
	generated := map[[2]string]bool{}
	for _, f := range k.fields {
		generated[[2]string{k.liveOf(k.decoded[f.object]).identity(), f.pointer}] = true
	}
	var gone []departed
	for _, live := range k.live {
		texts, marks := allTextsOf(live), marksOf(live)
		for _, pointer := range slices.Sorted(maps.Keys(marks)) {
			if !generated[[2]string{live.identity(), pointer}] && texts[pointer] != "" {
				gone = append(gone, departed{live.identity(), pointer, strings.TrimPrefix(marks[pointer], keptMark), texts[pointer]})
			}
		}
	}
	return gone
}

// fieldName is the same for the variable `DB_PASSWORD` and the key `db-password`.
func fieldName(pointer string) string {
	return strings.ToLower(strings.ReplaceAll(path.Base(strings.TrimSuffix(pointer, "/value")), "_", "-"))
}
