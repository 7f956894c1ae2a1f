package program

import (
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/outside"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

// readyName is a file in the directory of a run, which is written when an image's program is ready.
const readyName = "ready"

// Written returns the directory with what the program writes outside of the key's. That of an image leaves out the directory of
// overlayfs itself, whose mode is 0.
func (p *Program) Written() string {
	if p.image != nil {
		return process.UpperDir(p.run)
	}
	return p.run
}

// makeRoot prepares the files of an image's program: its volumes, and what the key has outside of them. An image without volumes has no
// state, so it keeps nothing.
func (l *launcher) makeRoot(ctx context.Context, p *Program) error {
	if err := l.host.config.checkVolumes(p.image.layers, p.image.Volumes); err != nil {
		return err
	}
	data, err := safedir.Open(l.Dir)
	if err != nil {
		return err
	}
	defer data.Close()
	if !l.IsScratch {
		l.noteUnseen(data, p.image.Volumes)
	}
	if err := process.MakeRun(p.run); err != nil || len(p.image.Volumes) == 0 {
		return err
	}
	copies, image := outside.Copies{Data: data, Now: time.Now(), OnDisplace: l.displacementLog()}, l.outsideOf(p.image)
	if err := copies.YieldTo(image); err != nil {
		return fmt.Errorf("cannot compare the key's files outside of the volumes with the image: %w", err)
	}
	if err := l.displaceLocks(copies); err != nil {
		return err
	}
	if err := l.makeVolumes(ctx, copies, p.image); err != nil {
		return err
	}
	if p.Outside, err = copies.Restore(ctx, image, p.Written()); err != nil {
		return fmt.Errorf("cannot put the key's files outside of the volumes in place: %w", err)
	}
	if l.isCommand { // it has no start
		p.noteReady()
	}
	return nil
}

// outsideOf describes an image for package outside.
func (l *launcher) outsideOf(i *image) outside.Image {
	places := i.layers.Mounts(i.Volumes)
	for name := range i.root().Files {
		places = append(places, path.Join(i.layers.Place(path.Dir(name)), path.Base(name)))
	}
	described := outside.Image{ID: l.Run.Release.Image.ID, Layers: i.layers, Exclude: l.host.config.Exclude}
	for _, place := range places {
		if name, isValid := strings.CutPrefix(place, "/"); isValid {
			described.Covered = append(described.Covered, name)
		}
	}
	return described
}

// displacementLog returns a function that names the first displaced path in the key's log.
func (l *launcher) displacementLog() func(name string) {
	isFirst := true
	return func(name string) {
		if isFirst {
			l.Recorder.Warn(fmt.Sprintf("the image or a volume has %q too, and wins; the key's version stays replicated. "+
				"To list all such files: stead keys kept KEY --deleted; to return this one: stead keys put-back KEY --deleted %q",
				"/"+name, path.Join(dirstore.OutsideDir, name)))
		}
		isFirst = false
	}
}

// noteReady has the program's writes outside of its volumes kept from now on.
func (p *Program) noteReady() {
	if p.Outside != nil {
		p.Outside.Begin(p.diskTime(), func(id int) bool { return !p.HasEnded() && p.HasMember(id) })
	}
}

// diskTime reads the clock of the file system, which can lag behind time.Now by more than the first request takes. After an error it
// returns an earlier time, so that too much is kept.
func (p *Program) diskTime() time.Time {
	earlier := time.Now().Add(-time.Second)
	file, err := safedir.Trusted.OpenFile(filepath.Join(p.run, readyName), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return earlier
	}
	defer file.Close()
	_, _ = file.Stat() // from Linux 6.13 on, the next change then gets an exact time
	_ = file.Truncate(1)
	info, err := file.Stat()
	if err != nil {
		return earlier
	}
	return info.ModTime()
}
