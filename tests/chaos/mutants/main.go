// Command mutants builds stead with one rule broken, for chaos runs and twin tests that must find a
// violation. It does not change the source files: the compiler reads modified copies (go build -overlay).
//
//	mutants                list the mutants for chaos runs
//	mutants twin           list those for the twin test
//	mutants twin NAME      print the variables with which make twin looks for one
//	mutants sim            list those for the simulation
//	mutants audit          list those that the audit must heal
//	mutants damage         list those for the matrix of damage, each with an outcome and the cells of which one must have it
//	mutants NAME OUTPUT    build one, and print the variables with which make chaos runs it
//	mutants sim NAME OUT   build the simulation's test binary with one
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// mutant is a program with one change.
type mutant struct {
	name     string
	file     string // relative to the module
	old, new string // old occurs once in the file
}

var mutants = []mutant{
	// A write is acknowledged when only the primary has it. If that node is lost, so is the write.
	{"commits-alone", "api/ownership/rules.go", "for _, m := range need {\n\t\tseq, known := acked(m)", "for _, m := range need[:0] {\n\t\tseq, known := acked(m)"},
	// A primary serves reads without confirming that it still is the primary. If it was cut off, it returns
	// overwritten values.
	{"reads-unasked", "nodesvc/internal/replication/read.go", "if local {", "if local || number >= 0 {"},
	// A new primary serves at once: it may lack records of the others, and has not applied its log.
	{"opens-at-once", "api/ownership/rules.go", "if durable < last || applied < last {\n\t\treturn false", "if durable < last || durable >= last {\n\t\treturn true"},
	// A node serves requests that arrive after their deadline. Writes that timed out overwrite newer ones.
	{"serves-late", "nodesvc/internal/node/guard/requestclock.go", "return expired", "return expired && false"},
	// A node serves requests for another node, or another cluster, that had its address before.
	{"serves-foreign", "nodesvc/internal/node/guard/wrongnode.go", "len(nodes) == 0 && len(clusters) == 0", "len(nodes) >= 0 && len(clusters) >= 0"},
	// A replica counts as complete before it has stored the copy. It may take over without the state.
	{"joins-empty", "nodesvc/internal/replication/applier.go", "if err := a.states.replace(a.slot.number, at, digest, r, state); err != nil {", "if err := error(nil); err != nil {"},
	// A new replica counts as in sync before it has acknowledged what was committed. It may take over without that.
	{"expands-unacked", "api/ownership/rules.go", "return slices.Contains(pending, m) && known && seq >= commit", "return slices.Contains(pending, m) && (known || !known) && (seq >= commit || seq < commit)"},
	// Copies of slots lack their alarms. After a move or a fail-over, nothing sends them.
	{"forgets-alarms", "nodesvc/internal/replication/servicestates.go", "if err != nil || !s.keepsAlarms() {\n\t\treturn state, err", "if err != nil || s.keepsAlarms() {\n\t\treturn state, err"},
	// Nodes send alarms a second before their time.
	{"sends-early", "nodesvc/internal/alarms/runner.go", "config.Now = time.Now", "config.Now = func() time.Time { return time.Now().Add(time.Second) }"},
	// Nodes report no marks, so the control plane trusts a disk that was restored. Its node serves outdated state.
	{"trusts-old-disk", "nodesvc/internal/node/membership/olderdisk.go", "opened != nil && opened.State == api.StateManaged {", "opened != nil && opened.State == api.StateNone {"},
	// A leader confirms a read with responses to heartbeats that it has sent before the read began. After a pause, it serves outdated state.
	{"reads-on-old-responses", "controlplane/internal/consensus/linearize.go", "r.awaitQuorum(ctx, term, r.latestServers, fresh); err != nil", "translate(r.calls.await(r.raft.VerifyLeader())); err != nil && fresh.request > 0"},
	// A sidecar relays responses before the replicas have acknowledged what the service has written.
	{"responds-early", "nodesvc/internal/state/gate/response.go", "r.err = cmp.Or(interruption, r.passage.settle())", "r.err = cmp.Or(interruption)"},
}

var twinMutants = []mutant{
	// A sidecar does not see that a file or directory was renamed.
	{"ignores-renames", "nodesvc/internal/state/dirwatch/events_linux.go", `case name != "":`, `case name != "" && event&unix.IN_MOVE == 0:`},
	// A sidecar takes the response to every request with Upgrade for a tunnel, and relays it at once.
	{"releases-upgrades", "nodesvc/internal/state/gate/response.go", "interruption := r.passage.silence.end()\n\tif r.err != nil {", "interruption := r.passage.silence.end()\n\tif r.err != nil || r.passage.HTTP.Header[\"Upgrade\"] != nil {"},
	// A sidecar does not see what a request writes to the databases of other keys.
	{"skips-other-keys", "nodesvc/internal/state/sqlite/events.go", "k.noteChange(effect == dbfile.Write, writes)", "if len(k.visits) > 0 || len(d.replicator.visited) == 0 {\n\t\tk.noteChange(effect == dbfile.Write, writes)\n\t}"},
	// A sidecar with --per-key lists a new subdirectory, but does not see what happens in it afterwards.
	{"misses-subdirectories", "nodesvc/internal/state/keydir/events.go", "m := marksOfOps[op]", "m := marksOfOps[op]\n\tif path.Dir(dir) != \".\" {\n\t\treturn\n\t}"},
}

// simMutants break the hold of the archive. TestArchive of the simulation must fail with each.
var simMutants = []mutant{
	// Replicas trim records that the archive lacks.
	{"trims-unarchived", "nodesvc/internal/replication/logtrim.go", "saved = min(saved, s.holdLimit())", "saved = min(saved, s.log.last)"},
	// A node deletes a slot that has moved, with records that its successor and the archive lack.
	{"deletes-unarchived", "nodesvc/internal/replication/deletestate.go", "!s.isHeld() &&", ""},
}

// auditMutants break the capture of SQLite's writes. TestAuditHeals of tests/e2e must find what each has dropped, and no row may be lost.
var auditMutants = []mutant{
	// The pages of every fifth commit are not read.
	{"drops-commits", "nodesvc/internal/state/sqlite/dbfile/logs_linux.go", "uint32(len(pages)-1-i)\n\t\tp.add(page)", "uint32(len(pages)-1-i)\n\t\tif next.Commits%5 != 0 {\n\t\t\tp.add(page)\n\t\t}"},
	// Every third page that a log has named is read, and not sent.
	{"drops-pages", "nodesvc/internal/state/sqlite/dbfile/compare_linux.go", "if hash == f.accepted.hashes.Of(number) &&", "if f.pending.extent == extentNamed && number%3 == 0 && number <= f.accepted.pageCount || hash == f.accepted.hashes.Of(number) &&"},
	// A database never becomes shorter.
	{"drops-truncations", "nodesvc/internal/state/sqlite/dbfile/compare_linux.go", "accepted{pageSize: s.pageSize, pageCount: s.pageCount,", "accepted{pageSize: s.pageSize, pageCount: max(s.pageCount, old.pageCount),"},
}

// chaosVariables returns the settings of a chaos run with the mutant's binary.
func (m mutant) chaosVariables(binary string) string {
	switch {
	case strings.HasPrefix(m.file, "controlplane/"):
		return "CHAOS_SERVICE=kv CHAOS_BINARY=" + binary
	case strings.HasPrefix(m.file, "nodesvc/internal/state/gate/"):
		return "CHAOS_SERVICE=python CHAOS_NODE_BINARY=" + binary
	default:
		return "CHAOS_SERVICE=kv CHAOS_NODE_BINARY=" + binary
	}
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case len(args) == 0:
		list(mutants)
		return nil
	case len(args) == 1 && args[0] == "twin":
		list(allTwinMutants())
		return nil
	case len(args) == 2 && args[0] == "twin":
		fmt.Println(twinVariables(args[1]))
		return nil
	case len(args) == 1 && args[0] == "sim":
		list(simMutants)
		return nil
	case len(args) == 1 && args[0] == "audit":
		list(auditMutants)
		return nil
	case len(args) == 1 && args[0] == "damage":
		for _, m := range damageMutants {
			fmt.Println(m.name, m.outcome, m.cells)
		}
		return nil
	case len(args) == 2:
		m, err := find(args[0])
		if err != nil {
			return err
		}
		fmt.Println(m.chaosVariables(args[1]))
		return m.build("build", "-o", args[1], "./cmd/stead")
	case len(args) == 3 && args[0] == "sim":
		m, err := find(args[1])
		if err != nil {
			return err
		}
		return m.build("test", "-vet=off", "-c", "-o", args[2], "./nodesvc/internal/simulation")
	default:
		return errors.New("usage: mutants [twin [NAME] | sim | audit | damage | [sim] NAME OUTPUT]")
	}
}

func all() []mutant {
	found := slices.Concat(mutants, allTwinMutants(), simMutants, auditMutants)
	for _, m := range damageMutants {
		found = append(found, m.mutant)
	}
	return found
}

func find(name string) (mutant, error) {
	for _, m := range all() {
		if m.name == name {
			return m, nil
		}
	}
	return mutant{}, fmt.Errorf("there is no mutant %q", name)
}

func list(mutants []mutant) {
	for _, m := range mutants {
		fmt.Println(m.name)
	}
}

// build runs a go command with the mutant. It fails if the text to change does not occur exactly once.
func (m mutant) build(command string, args ...string) error {
	source, err := os.ReadFile(m.file)
	if err != nil {
		return fmt.Errorf("cannot read the source, run from the module's directory: %w", err)
	}
	if n := strings.Count(string(source), m.old); n != 1 {
		return fmt.Errorf("cannot build %s: %q occurs %d times in %s", m.name, m.old, n, m.file)
	}
	dir, err := os.MkdirTemp("", "stead-mutant-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	changed, overlay := filepath.Join(dir, "changed.go"), filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(changed, []byte(strings.Replace(string(source), m.old, m.new, 1)), 0o600); err != nil {
		return err
	}
	original, err := filepath.Abs(m.file)
	if err != nil {
		return err
	}
	replace, err := json.Marshal(map[string]map[string]string{"Replace": {original: changed}})
	if err != nil {
		return err
	}
	if err := os.WriteFile(overlay, replace, 0o600); err != nil {
		return err
	}
	build := exec.Command("go", append([]string{command, "-overlay", overlay}, args...)...)
	build.Stdout, build.Stderr = os.Stdout, os.Stderr
	return build.Run()
}
