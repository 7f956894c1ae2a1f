package program

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/process"
)

const (
	// searchDelayMin is the least time between two searches for databases outside of the volumes.
	searchDelayMin = 5 * time.Second
	// warnedMax is how many of these are named for one start of a program.
	warnedMax = 5
	// readyName is a file in the directory of a run, which is written when an image's program is ready.
	readyName = "ready"
)

// Written returns the directory with what the program writes outside of the key's. That of an image leaves out the directory of
// overlayfs itself, whose mode is 0.
func (p *Program) Written() string {
	if p.image != nil {
		return process.UpperDir(p.run)
	}
	return p.run
}

// hasVolumes is false for an image without state, and for any other program.
func (p *Program) hasVolumes() bool { return p.image != nil && len(p.image.Volumes) > 0 }

// noteReady reads the clock of the file system, which can lag behind time.Now by more than the first request takes.
func (p *Program) noteReady() {
	if !p.hasVolumes() {
		return
	}
	p.image.readyAt = time.Now()
	file, err := safedir.Trusted.OpenFile(filepath.Join(p.run, readyName), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return
	}
	defer file.Close()
	_, _ = file.Stat() // from Linux 6.13 on, the next change then gets an exact time
	_ = file.Truncate(1)
	if info, err := file.Stat(); err == nil {
		p.image.readyAt = info.ModTime()
	}
}

// Inspect warns of what goes wrong unnoticed in an image's program that runs. It returns when to do that again: after as long as the
// program has run, because most programs make their databases early.
func (p *Program) Inspect() <-chan time.Time {
	if p.image == nil {
		return nil
	}
	p.warnOfCron()
	if p.hasVolumes() {
		p.warnOfDatabases(p.image.layers.Search(p.Written(), time.Time{}).Databases)
	}
	return time.After(max(searchDelayMin, time.Since(p.Started)))
}

// WarnOfLosses names what the end of the program discards. It returns the new warnings of databases.
func (p *Program) WarnOfLosses() (warnings []string) {
	if !p.hasVolumes() {
		return nil
	}
	written := p.image.layers.Search(p.Written(), p.image.readyAt)
	for _, dir := range written.Dirs {
		remedy := "have the program write them to a volume"
		if api.CanBeVolume(dir) {
			remedy += fmt.Sprintf(", or deploy with a further --volume %q", dir)
		}
		p.launcher.Recorder.WarnOnce(dir, fmt.Sprintf("each stop discards the files that the program has written to %q; to keep them, %s", dir, remedy))
	}
	return p.warnOfDatabases(written.Databases)
}

// warnOfDatabases names each database once, and returns the new warnings.
func (p *Program) warnOfDatabases(names []string) (warnings []string) {
	for _, name := range names {
		if len(p.image.warned) == warnedMax || slices.Contains(p.image.warned, name) {
			continue
		}
		p.image.warned = append(p.image.warned, name)
		reason := fmt.Sprintf("the database %q is outside of the volumes, so it is lost when the program or the command ends", name)
		remedy := fmt.Sprintf("have the program keep it in a volume, or deploy with a further --volume %q", path.Dir(name))
		p.launcher.Recorder.Warn(reason + "; " + remedy)
		p.launcher.host.config.Warn(api.FileWarning{
			Kind: api.FileOutsideVolumes, Path: filepath.Join(p.Written(), name), Reason: "key " + api.EncodeKey(p.launcher.Key) + ": " + reason, Remedy: remedy,
		})
		warnings = append(warnings, reason)
	}
	return warnings
}
