package history

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/anishathalye/porcupine"
)

// Errors of Check.
var (
	ErrNotLinearizable = errors.New("no order of the operations explains the responses")
	ErrLost            = errors.New("an acknowledged write is missing")
	ErrLate            = errors.New("a write took effect after its time")
	ErrPhantom         = errors.New("a value was read that was never written")
	ErrTags            = errors.New("versions and values do not match")
	// ErrUndecided means that the search took too long. The history may be correct.
	ErrUndecided = errors.New("the search for an order did not end in time")
)

// CheckTimeout limits the search in the history of one key.
const CheckTimeout = time.Minute

// Check checks the operations on one key, in the order of their calls. Its errors wrap those above.
func Check(operations []Operation) error {
	if err := checkTags(operations); err != nil {
		return err
	}
	if err := checkReads(operations); err != nil {
		return err
	}
	switch porcupine.CheckOperationsTimeout(register, forPorcupine(operations), CheckTimeout) {
	case porcupine.Ok:
		return nil
	case porcupine.Illegal:
		return ErrNotLinearizable
	default:
		return ErrUndecided
	}
}

// checkTags checks that each value has one tag, and each tag one value.
func checkTags(operations []Operation) error {
	tagOf, valueOf := map[string]string{}, map[string]string{}
	for _, o := range operations {
		if o.Response == nil || o.Response.Tag == "" {
			continue
		}
		value, tag := o.Response.Value, o.Response.Tag
		if o.Writes() {
			value = o.Value
		}
		if known, seen := tagOf[value]; seen && known != tag {
			return fmt.Errorf("%w: %s was %s and %s", ErrTags, value, known, tag)
		}
		if known, seen := valueOf[tag]; seen && known != value {
			return fmt.Errorf("%w: %s was %s and %s", ErrTags, tag, known, value)
		}
		tagOf[value], valueOf[tag] = tag, value
	}
	return nil
}

// checkReads checks each read separately. It needs no search, so its errors are easy to understand.
func checkReads(operations []Operation) error {
	writers := map[string]Operation{}
	for _, o := range operations {
		if o.Writes() {
			writers[o.Value] = o
		}
	}
	for _, read := range operations {
		if read.Kind != Get || read.Response == nil {
			continue
		}
		writer, written := writers[read.Response.Value]
		if read.Response.Value != "" && !written {
			return fmt.Errorf("%w: %s", ErrPhantom, read)
		}
		lost, found := lostTo(read, writer, operations)
		if found && writer.Value != "" && writer.Response == nil {
			return fmt.Errorf("%w: %s at %v, sent at %v, after %s", ErrLate, read, read.Call, writer.Call, lost)
		}
		if found {
			return fmt.Errorf("%w: %s, which began after %s had ended", ErrLost, read, lost)
		}
	}
	return nil
}

// lostTo finds an acknowledged write that ended before the read began and that the read should have seen: the value
// that it returned was written earlier, or it returned none although no delete can have followed the write.
func lostTo(read, writer Operation, operations []Operation) (Operation, bool) {
	for _, write := range operations {
		if !write.acknowledged() || !write.before(read) {
			continue
		}
		if read.Response.Value != "" && writer.before(write) {
			return write, true
		}
		if read.Response.Value == "" && !deletedAfter(write, operations) {
			return write, true
		}
	}
	return Operation{}, false
}

func deletedAfter(write Operation, operations []Operation) bool {
	for _, o := range operations {
		if o.Kind == Delete && !o.before(write) {
			return true
		}
	}
	return false
}

// Save writes a history with a violation to a directory, as JSON and as a page that shows it. It returns the path of
// the page.
func Save(dir string, operations []Operation) (page string, err error) {
	if len(operations) == 0 {
		return "", errors.New("cannot save an empty history")
	}
	key := operations[0].Key
	text, err := json.MarshalIndent(operations, "", " ")
	if err != nil {
		return "", fmt.Errorf("cannot encode history of %s: %w", key, err)
	}
	if err := os.WriteFile(filepath.Join(dir, "violation-"+key+".json"), text, 0o600); err != nil {
		return "", fmt.Errorf("cannot save history: %w", err)
	}
	page = filepath.Join(dir, "violation-"+key+".html")
	_, found := porcupine.CheckOperationsVerbose(register, forPorcupine(operations), CheckTimeout)
	if err := porcupine.VisualizePath(register, found, page); err != nil {
		return "", fmt.Errorf("cannot draw history of %s: %w", key, err)
	}
	return page, nil
}
