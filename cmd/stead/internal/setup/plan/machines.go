package plan

import (
	"cmp"
	"encoding/base64"
	"path"
	"slices"
	"strings"

	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// installer adds the steps that give a machine its binary, its certificates and the files of its processes. It changes the machine's Facts
// to what they are after these steps.
type installer struct {
	in       *Input
	plan     *Plan
	prepared map[string]bool // by machine
}

// prepare gives a machine the binary and its certificates, once. It starts nothing.
func (i *installer) prepare(m spec.Machine) {
	if i.prepared[m.Name] {
		return
	}
	i.prepared[m.Name] = true
	f, wanted := i.in.Facts[m.Name], i.in.Packages[m.Name]
	marks, hasSandbox := []string{mark(controlUnit, restart), mark(proxyUnit, replace)}, false
	for _, service := range i.in.WithAdded() {
		if service.runsOn(m.Name) {
			marks, hasSandbox = append(marks, mark(service.nodeUnit(m), restart)), hasSandbox || service.Sections[spec.Node].IsOn("sandbox")
		}
	}
	if hasSandbox && !f.has("has", "bwrap") {
		i.plan.add(m, "install bubblewrap", Call("apt_install", "bubblewrap"))
	}
	if f.get("installed") != wanted.Digest {
		title, script := "install "+wanted.Name, Call("install_deb")
		if !wanted.IsDeb {
			script = Call("install_binary") + Put(unitFiles())
		}
		if version := f.get("version"); version != "" {
			title += " in place of " + version
		}
		f.lines["pending"] = append(f.lines["pending"], marks...)
		script = Call("check_input", wanted.Digest) + Call(append([]string{"mark"}, marks...)...) + script + Call("installed", wanted.Digest)
		i.plan.add(m, title, script).Input = wanted.Content
	}
	i.certify(m)
}

// addUser gives a machine the user of an added service, and the directory that only this user can read.
func (i *installer) addUser(m spec.Machine, service *Layout) {
	if f := i.in.Facts[m.Name]; !f.has("service", service.Name) {
		i.prepare(m)
		i.plan.add(m, "add the user "+service.User(), Call("add_service", service.User(), service.Directory()))
		f.lines["service"] = append(f.lines["service"], service.Name)
	}
}

// write returns the files that the machine lacks, and counts them as written.
func (f *Facts) write(files []File) []File {
	files = slices.DeleteFunc(slices.Clone(files), f.hasFile)
	for _, file := range files {
		f.digests[file.Path] = Digest([]byte(file.Content))
	}
	return files
}

// Put returns a script that writes files.
func Put(files []File) (script string) {
	for _, file := range files {
		script += Call("put", file.Path, base64.StdEncoding.EncodeToString([]byte(file.Content)))
	}
	return script
}

// mark returns the name of a file that says what a unit needs. It exists from before the unit's files change until the unit works with
// them, so the next plan finds what an interrupted one has left.
func mark(unit string, effect Effect) string { return unit + "." + string(effect) }

// process is a member, node or proxy as it should be.
type process struct {
	role, unit string
	files      []File
	before     []string // scripts that wait until it may stop
	drain      string   // see Step.Drain
	ready      []string // scripts that wait until it works
	survey     *Step    // unless nil, it is a node that tries these programs before it registers
	hasSpare   bool     // other nodes can serve its slots
}

// update writes the files of a process that differ, and starts, restarts or replaces it if it needs that. It reports whether it does.
func (i *installer) update(m spec.Machine, wanted process) bool {
	i.prepare(m)
	f, unit := i.in.Facts[m.Name], wanted.unit
	files := f.write(wanted.files)
	var names []string
	for _, file := range files {
		names = append(names, path.Base(file.Path))
	}
	needs := func(effect Effect) bool {
		return f.has("pending", mark(unit, effect)) || slices.ContainsFunc(files, func(file File) bool { return file.Effect == effect })
	}
	effect, reason := restart, cmp.Or(strings.Join(names, ", "), "its new binary or files")
	var title string
	switch {
	case !f.has("active", unit):
		title, wanted.before = "start the "+wanted.role, nil
	case needs(restart):
		if title = "restart the " + wanted.role + " for " + reason; unit == proxyUnit {
			i.plan.note("a proxy refuses connections for about a second while it restarts")
		}
	case needs(replace):
		title, effect = "replace the "+wanted.role+" without a pause for "+reason, replace
	case len(files) > 0:
		i.plan.add(m, "write "+reason, Put(files))
		return false
	default:
		return false
	}
	i.addChange(m, title, wanted, files, effect)
	marks := marksOf(unit)
	f.lines["active"] = append(f.lines["active"], unit)
	f.lines["pending"] = slices.DeleteFunc(f.lines["pending"], func(name string) bool { return slices.Contains(marks, name) })
	return true
}

func marksOf(unit string) []string { return []string{mark(unit, restart), mark(unit, replace)} }

// addChange adds the step that gives a process some files. A process that runs gets its former ones back if that fails.
func (i *installer) addChange(m spec.Machine, title string, wanted process, files []File, effect Effect) {
	f, unit := i.in.Facts[m.Name], wanted.unit
	isRepair := i.plan.Stage != StageLast || i.in.Recovers || f.hasMoved(m) // the former files cannot work
	isResumed := f.has("former", unit) && !isRepair
	isRunning := f.has("active", unit) && !isRepair
	keepsFormer := isResumed || isRunning

	change := Call("mark", mark(unit, effect))
	if keepsFormer {
		for _, file := range files {
			change += Call("keep_former", unit, file.Path)
		}
	}
	if wanted.survey != nil {
		change += Call("begin_trial", unit)
	} else if !isResumed {
		change += Call("end_trial", unit) // of an apply that has failed
	}
	start := Call(string(effect), unit)
	step := i.plan.add(m, title, slices.Concat([]string{change + Put(files) + start}, wanted.ready)...)
	step.Before, step.Drain = wanted.before, wanted.drain
	step.Survey = wanted.survey
	step.After = []string{Call("end_trial", unit) + Call("forget_former", unit) + Call(append([]string{"unmark"}, marksOf(unit)...)...)}

	var undo string
	replacesFiles := isRunning && len(files) > 0
	if isResumed || replacesFiles {
		undo = Call("put_back", unit)
	}
	mayFailTrial := wanted.survey != nil || isResumed
	if keepsFormer && mayFailTrial && !wanted.hasSpare { // one program that keeps failing must not stop the others
		undo += Call("end_trial", unit)
	}
	if undo != "" {
		step.Undo = slices.Concat([]string{undo + start}, wanted.ready)
	}
}
