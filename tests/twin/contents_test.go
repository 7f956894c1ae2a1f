//go:build linux

package twin

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// compareAll compares the databases of all keys with those of the service alone: each after its node was killed, and in an export.
func (r *trial) compareAll() error {
	if err := r.audit(); err != nil {
		return err
	}
	for left := slices.Clone(r.keys); len(left) > 0; {
		if err := r.bringBack(); err != nil {
			return err
		}
		n := r.primaryOf(left[0])
		var moved []string
		left = slices.DeleteFunc(left, func(key string) bool {
			if r.primaryOf(key) == n {
				moved = append(moved, key)
			}
			return r.primaryOf(key) == n
		})
		if err := r.fault(kill, n); err != nil {
			return err
		}
		for _, key := range moved {
			if err := r.compare(key, "after a fail-over from "+string(n.id), r.throughProxy(contentsOf(key).withKey(key)), nil); err != nil {
				return err
			}
		}
	}
	if err := r.compareExport(); err != nil {
		return err
	}
	return r.checkNoOtherWarnings()
}

// audit has the files of all keys audited. Every difference that a node has found counts, also one that it has healed.
func (r *trial) audit() error {
	if err := r.bringBack(); err != nil {
		return err
	}
	args := []string{"slots", "check", "--control", r.cluster.APIs[0], "--wait", "0s"}
	for _, key := range r.keys {
		args = append(args, fmt.Sprint(r.slotOf(key).Slot))
	}
	_ = exec.CommandContext(r.t.Context(), r.binary, args...).Run() // a connection that keeps its lock leaves the audit incomplete
	for _, n := range r.nodes {
		if line := n.Difference(); line != "" && !n.MayDiffer {
			n.MayDiffer = true // the sequences that are tried next are not to blame
			return differs("audit", "%s: %s", n.id, line)
		}
	}
	return nil
}

func contentsOf(key string) call { return call{action: "contents", query: url.Values{"owner": {key}}} }

// fileMode is left out for exports, whose files belong to the operator.
var fileMode = regexp.MustCompile(`"mode": "\w+", `)

func (r *trial) compareExport() error {
	dir := r.t.TempDir()
	defer os.RemoveAll(dir)
	pattern := filepath.Join(dir, r.pattern)
	targets := []string{"--sqlite=" + pattern}
	if r.isPerKey() {
		targets = []string{"--directories=" + dir + "/{key}/"}
	} else if r.hasFiles() {
		targets = append(targets, "--directories="+filesOf(pattern))
	}
	var output []byte
	for _, target := range targets {
		said, err := exec.CommandContext(r.t.Context(), r.binary, "export", "--control", r.cluster.APIs[0], target).CombinedOutput()
		if output = append(output, said...); err != nil && strings.Contains(string(said), r.prefix) { // not for what an earlier trial has damaged
			return differs("export", "%v: %s", err, said)
		}
	}
	for _, key := range r.keys {
		read := contentsOf(key)
		read.query.Set("pattern", pattern)
		if err := r.compare(key, "in an export", read.send(r.alone.address), fileMode); err != nil {
			return fmt.Errorf("%w\nthe export said: %s", err, output)
		}
	}
	return nil
}

// compare compares the contents of a key with those of the service alone, except for what matches ignored, which may be nil.
func (r *trial) compare(key, where string, got response, ignored *regexp.Regexp) error {
	want := contentsOf(key).send(r.alone.address)
	if want.status != http.StatusOK || strings.Count(want.body, `"integrity_check"`) != strings.Count(want.body, `"integrity_check": "ok"`) {
		return fmt.Errorf("the databases of %q are damaged without a cluster: %v", key, want)
	}
	if ignored != nil {
		got.body, want.body = ignored.ReplaceAllString(got.body, ""), ignored.ReplaceAllString(want.body, "")
	}
	if got.status != want.status || got.body != want.body {
		return differs("contents", "key %q %s:\n  got   %v\n  alone %v", key, where, got, want)
	}
	return nil
}
