//go:build e2e && linux

package damage

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// trial is what the trials of nodes and of members share.
type trial struct {
	t      *testing.T
	cells  []cell
	mode   mode // of the cluster
	moment moment
	damage damage
	random *rand.Rand
	dir    string // for what is on no machine's disk
	disk   *cluster.VolatileDisk
	c      *cluster.Cluster

	units   []*unit
	victim  *unit
	targets []*target
	vandal  vandal
	operate func() // what the operator does after each look at the processes

	logged    int      // the length of the victim's log at the damage
	findings  []string // of the doctor, about the victim's files
	checked   string   // the output of stead slots check
	unsettled error    // why the cluster has not come to rest
}

func newTrial(t *testing.T, cells []cell, random *rand.Rand) *trial {
	first := cells[0]
	r := &trial{t: t, cells: cells, mode: first.mode.cluster(), moment: first.moment, damage: first.damage, random: random,
		dir: t.TempDir(), disk: cluster.NewVolatileDisk(t), operate: func() {}}
	r.vandal = vandal{disk: r.disk, random: random}
	r.prepareReadErrors()
	return r
}

func (r *trial) prepareReadErrors() {
	if r.damage == readError {
		r.vandal.readErrors = newReadErrors(r.t, r.disk.Dir)
	}
}

// root is the directory that stands for the damaged machine's disk.
func (r *trial) root() string { return r.c.Dir(r.victim.Name) }

// targetOf returns the target for a kind, and adds it if it is new.
func (r *trial) targetOf(k *kind, key string) *target {
	i := slices.IndexFunc(r.targets, func(g *target) bool { return g.kind == k && g.key == key })
	if i < 0 {
		i, r.targets = len(r.targets), append(r.targets, &target{kind: k, root: r.root(), key: key})
	}
	return r.targets[i]
}

func (r *trial) saveCopies() {
	for i := 0; r.damage == older && i < len(r.targets); i++ {
		r.targets[i].saveCopies()
	}
}

func (r *trial) checkKinds() {
	if unknown := unknownFiles(r.root(), r.mode); len(unknown) > 0 {
		r.t.Errorf("these files are of no known kind: %q", unknown[:min(5, len(unknown))])
	}
}

func (r *trial) harm() {
	r.logged = len(r.victim.log())
	if r.moment.isAwake() && !r.cells[0].kind.is(working|standby) { // or it might replace the file between the choice and the damage
		r.victim.Pause()
		defer r.victim.Signal(syscall.SIGCONT)
	}
	r.vandal.harm(r.targets, r.damage)
}

// await supervises the processes until check succeeds, or returns its last error.
func (r *trial) await(check func() error) error {
	// It looks less often than package wait, because the looks of a thousand trials would take a fifth of their time.
	for end := time.Now().Add(wait.Limit); ; time.Sleep(250 * time.Millisecond) {
		r.supervise()
		if err := check(); err == nil || time.Now().After(end) {
			return err
		}
	}
}

func (r *trial) supervise() {
	for _, u := range r.units {
		u.supervise()
	}
	r.operate()
}

// during supervises the processes while work runs.
func (r *trial) during(work func(context.Context)) {
	ctx, cancel := context.WithTimeout(r.t.Context(), 2*wait.Limit)
	defer cancel()
	done := make(chan struct{})
	go func() {
		defer close(done)
		work(ctx)
	}()
	for ticks := time.Tick(50 * time.Millisecond); ; r.supervise() {
		select {
		case <-done:
			return
		case <-ticks:
		}
	}
}

// must ends the trial if a step before the damage fails.
func (r *trial) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatalf("before the damage: %v", err)
	}
}

// cutPower ends the processes, and the disk loses what they have not synced.
func (r *trial) cutPower() {
	for _, u := range r.units {
		u.Pause()
	}
	var programs []int
	for _, u := range r.units {
		programs = append(programs, descendants(u.PID())...)
	}
	for _, pid := range programs {
		_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended
	}
	r.disk.CutPower()
	for _, u := range r.units {
		u.kill()
	}
	r.disk.Remount()
	r.prepareReadErrors()
}

func descendants(pid int) (all []int) {
	for _, child := range cluster.ChildrenOf(pid) {
		all = append(append(all, child), descendants(child)...)
	}
	return all
}

// stead runs a command of the operator.
func (r *trial) stead(ctx context.Context, input string, args ...string) (string, error) {
	command := exec.CommandContext(ctx, cluster.Binary(r.t), args...)
	command.Env, command.Stdin = append(os.Environ(), "STEAD_CONTROL="+strings.Join(r.c.APIs, ",")), strings.NewReader(input)
	output, err := command.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("stead %s: %w: %.500s", args[0], err, output)
	}
	return string(output), err
}

// aboutFiles are the doctor's checks that can tell of damage to the own files of a process. Most others tell of what the test itself does, such as stopping a node.
var aboutFiles = []string{"stores", "old-disks", "warnings", "disks", "log", "members"}

// askDoctor notes what the doctor says about the victim's files.
func (r *trial) askDoctor() {
	var report struct {
		Findings []struct{ Level, Check, What string }
	}
	output, _ := r.stead(r.t.Context(), "", "doctor", "-o", "json") // its exit code is the level
	_ = json.NewDecoder(strings.NewReader(output)).Decode(&report)  // without a report, the operator is not told
	for _, f := range report.Findings {
		what := strings.ReplaceAll(f.What, r.disk.Dir, "")
		isRelevant := slices.Contains(aboutFiles, f.Check) || f.Check == "files" && r.cells[0].kind.is(working|standby|code|disposable)
		if f.Level != "ok" && isRelevant && strings.Contains(what, r.victim.Name) {
			r.findings = append(r.findings, f.Check+": "+what)
		}
	}
}

// keepLogs copies the logs to a directory.
func (r *trial) keepLogs(dir string) {
	err := os.MkdirAll(dir, 0o755)
	logs := map[string]string{"operator": r.checked + strings.Join(r.findings, "\n") + "\n" + strings.Join(walk(r.root()), "\n")}
	for _, u := range r.units {
		logs[u.Name] = u.log()
	}
	for name, log := range logs {
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name+".log"), []byte(log), 0o644)
		}
	}
	if err != nil {
		r.t.Error(err)
	}
}
