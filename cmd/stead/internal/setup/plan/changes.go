package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

const secretsDir = "stead-secrets/"

const (
	// Limit (cluster): the former values of one setting by which stead setup apply notices that it would undo an earlier apply.
	formerMax    = 50
	digestLength = 16
	digestMark   = "#" // begins a value that stands for a secret or a file's content
)

// Settings has what was applied, by the names that a plan shows. It includes defaults that depend on the machines.
type Settings map[string]Applied

// Applied is the history of one setting.
type Applied struct {
	Value  string    `json:"value"` // empty: it is not set
	By     string    `json:"by,omitempty"`
	Time   time.Time `json:"time"`
	Trying bool      `json:"trying,omitempty"` // no apply with this value has ended well
	Former []string  `json:"former,omitempty"` // digests of earlier values
}

// Completed returns the settings after an apply that has ended well.
func (s Settings) Completed() Settings {
	s = maps.Clone(s)
	for name, applied := range s {
		applied.Trying = false
		s[name] = applied
	}
	return s
}

func shortDigest(text string) string {
	return digestMark + Digest([]byte(text))[:digestLength]
}

// history compares the settings that the directory wishes with those that were applied, and gives a plan the differences.
type history struct {
	in      *Input
	plan    *Plan
	wishes  map[string]wish
	dropped []string // see Input.dropped
}

// baseline stands for the record of a cluster that has none: a new one, or one of an earlier release. Of that, the machines have only the
// package and the variables.
func (h *history) baseline() Settings {
	settings := Settings{}
	for name, w := range h.wishes {
		settings[name] = Applied{Value: w.value, By: h.in.Person, Time: h.in.Now, Trying: true}
	}
	for _, m := range h.in.Machines {
		if f := h.in.Facts[m.Name]; f.get("installed") != "" {
			settings[packageFor(f)] = Applied{Value: shortDigest(f.get("installed")), Time: h.in.Now}
		}
	}
	for _, m := range h.in.Machines {
		if text, isKept := h.in.Facts[m.Name].Kept(VariablesPath); isKept {
			maps.DeleteFunc(settings, func(name string, _ Applied) bool { return h.wishes[name].file == h.in.VariablesFile() })
			written, _ := strconv.ParseInt(h.in.Facts[m.Name].get("variables-written"), 10, 64)
			for name, w := range h.in.variableWishes(text) {
				settings[name] = Applied{Value: w.value, Time: time.Unix(written, 0)}
			}
			if passed, _ := h.in.UnlistedVariables(); len(passed) > 0 {
				h.plan.Exposes = true
				h.plan.note("from now on, every tenant's program gets these variables, unless you delete them: %s", strings.Join(passed, ", "))
			}
			break
		}
	}
	return settings
}

// listChanges names each setting that differs from the last apply's, and finds those with which an outdated file would undo something.
func (h *history) listChanges() {
	h.plan.Settings = maps.Clone(h.in.Applied)
	if len(h.plan.Settings) == 0 {
		h.plan.Settings = h.baseline()
	}
	h.forgetDropped()
	names := slices.Concat(slices.Collect(maps.Keys(h.wishes)), slices.Collect(maps.Keys(h.plan.Settings)))
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		was, w := h.plan.Settings[name], h.wishes[name]
		if was.Value == w.value || h.isOfDropped(name) {
			continue
		}
		text := name + ": " + describeChange(was.Value, w.value)
		if h.undoes(name, was, w) {
			h.plan.Undoes = true
			text += fmt.Sprintf("; UNDOES what %s applied at %s", cmp.Or(was.By, "someone"), was.Time.UTC().Format(time.RFC3339))
		}
		former := slices.Clone(was.Former)
		if !was.Trying {
			former = slices.DeleteFunc(former, func(digest string) bool { return digest == shortDigest(was.Value) })
			former = append(former[max(0, len(former)-formerMax+1):], shortDigest(was.Value))
		}
		h.plan.Changes, h.plan.Settings[name] = append(h.plan.Changes, text), Applied{w.value, h.in.Person, h.in.Now, true, former}
	}
}

// isOfDropped reports whether a setting belongs to a service that has left the file.
func (h *history) isOfDropped(name string) bool {
	return slices.ContainsFunc(h.dropped, func(service string) bool {
		table := "[services." + service
		return name == serviceWish+service || strings.HasSuffix(name, ofService+service) || strings.HasPrefix(name, table+"]") || strings.HasPrefix(name, table+".")
	})
}

// forgetDropped deletes these settings once the members say that the service has ended. A later one with its name then undoes nothing.
func (h *history) forgetDropped() {
	if h.in.Cluster == nil || h.in.Recovers {
		return
	}
	maps.DeleteFunc(h.plan.Settings, func(name string, _ Applied) bool { return h.isOfDropped(name) })
	for _, service := range h.dropped {
		h.plan.Changes = append(h.plan.Changes, serviceWish+service+": is removed")
	}
}

// listUntried names the settings that differ from the last apply that has ended well, with their lines.
func (h *history) listUntried() {
	for _, name := range slices.Sorted(maps.Keys(h.plan.Settings)) {
		s := h.plan.Settings[name]
		if !s.Trying || len(s.Former) == 0 || s.Former[len(s.Former)-1] == shortDigest(s.Value) {
			continue
		}
		if line := h.wishes[name].line; line > 0 {
			name = fmt.Sprintf("%s (%s:%d)", name, spec.FileName, line)
		}
		h.plan.Untried = append(h.plan.Untried, name)
	}
}

// undoes reports whether a setting returns to an earlier value, or comes from a file that was written before its present value was applied.
// People may take back their own change that has failed. A default follows other settings, and a machine's removal is confirmed anyway.
func (h *history) undoes(name string, was Applied, w wish) bool {
	switch kind, _, _ := strings.Cut(name, " "); {
	case was.Time.IsZero() || was.Trying && was.By == h.in.Person || kind == "confine" || kind == "shared":
		return false
	case w.value == "" && (kind == "machine" || kind == "package"):
		return false
	case w.value == "" && kind == "variable":
		if was.By != h.in.Person || h.in.IsClone { // git does not pass that file on, so a new one may lack what others have set
			return true
		}
		_, service, _ := strings.Cut(name, ofService)
		w.file = (&Layout{Spec: &spec.Spec{Name: service}}).VariablesFile()
	case w.value == "":
		w.file = spec.FileName
	}
	return slices.Contains(was.Former, shortDigest(w.value)) || w.file != "" && h.in.Modified(w.file).Before(was.Time)
}

func describeChange(from, to string) string {
	isHidden := strings.HasPrefix(from, digestMark) || strings.HasPrefix(to, digestMark)
	switch {
	case to == "":
		return "is removed"
	case isHidden && from == "":
		return "is added"
	case isHidden:
		return "changes"
	}
	return cmp.Or(api.Truncate(from), "not set") + " becomes " + api.Truncate(to)
}
