package keydir

import (
	"bytes"
	"os"
	"slices"
	"time"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// A file may also lag in a cut that has other changes, or that answers another write, if nothing but its upload can have overwritten it:
//
//   - It has bytes of the body that the program is getting, and was not read or mapped.
//   - Since it was last read as a whole, it was not opened, and was written only while a body flowed and no other write was in the program.
//
// The caller has bodies and other writes take turns, so that this is the rule. Events are the proof: without it, the cut reads all.
const (
	// flowTime is for how long after it got some bytes the program counts as busy with a body.
	flowTime = 250 * time.Millisecond
	// A sample of sampleSize bytes is kept after each sampleStep, and samplesMax in all. They cover more than a socket's buffers.
	sampleSize = 1 << 10
	sampleStep = lagSizeMin / 2
	samplesMax = 64
)

// flow is what a directory knows of the large bodies that its program gets. The lock of its events guards it.
type flow struct {
	writes    int // unsafe requests in the program that are no uploads
	uploads   int
	fedAt     time.Time
	unsampled int // bytes since the last sample
	samples   [][]byte
	growing   []string // see noteGrowing
}

// isAlone reports whether a write that happens now is one of an upload.
func (f *flow) isAlone() bool {
	return f.writes == 0 && f.uploads > 0 && time.Since(f.fedAt) < flowTime
}

// AddWrites counts the unsafe requests in the program: uploads, whose bodies the caller passes to Feed, and the others.
func (d *Directory) AddWrites(uploads, others int) { d.events.addWrites(uploads, others) }

func (e *events) addWrites(uploads, others int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if uploads != 0 || e.flow.uploads > 0 { // otherwise no event is that of an upload, whenever it is read
		e.mu.Unlock()
		e.host.watches.Drain()
		e.mu.Lock()
	}
	e.flow.uploads += uploads
	e.flow.writes += others
	if e.flow.uploads == 0 {
		e.flow.samples = nil
	}
}

// hasUploads reports whether a large body is on its way. Its file has to be replicated as it grows, or the response would be too late.
func (e *events) hasUploads() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.flow.uploads > 0
}

// Feed says that the program is about to get some bytes of an upload.
func (d *Directory) Feed(part []byte) { d.events.feed(part) }

func (e *events) feed(part []byte) {
	e.mu.Lock()
	defer e.mu.Unlock()
	f := &e.flow
	f.fedAt = time.Now()
	f.unsampled += len(part)
	if f.unsampled >= sampleStep && len(part) >= sampleSize {
		f.unsampled = 0
		f.samples = append(f.samples[max(0, len(f.samples)+1-samplesMax):], bytes.Clone(part[:sampleSize]))
	}
}

// noteGrowing notes, after a cut, which files the next one may let lag.
func (c *cut) noteGrowing() {
	var growing []string
	for name, w := range c.baseline.writers {
		isUnconfirmed := !c.how.WritingSince.IsZero() && w.begunAt.After(c.how.WritingSince)
		if w.habit == appends && isUnconfirmed && c.baseline.index.Entries[name].Size >= lagSizeMin {
			growing = append(growing, name)
		}
	}
	c.events.setGrowing(growing)
}

// IsGrowing reports whether the next cut may let a file lag, so that its upload need not pause for it.
func (d *Directory) IsGrowing() bool { return len(d.events.growing()) > 0 }

func (e *events) setGrowing(names []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.flow.growing = names
}

func (e *events) growing() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.flow.growing
}

// GrownSize returns the size that these files have now, together.
func (d *Directory) GrownSize() (size int64) {
	root, err := safedir.Trusted.Sub(d.tree.path) // its own may be closed meanwhile
	if err != nil {
		return 0
	}
	defer root.Close()
	for _, name := range d.events.growing() {
		if info, err := root.Lstat(name); err == nil {
			size += info.Size()
		}
	}
	return size
}

func (e *events) samples() [][]byte {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.flow.samples
}

// isUpload reports whether only its upload can have overwritten a file that may lag.
func (c *cut) isUpload(file *os.File, v *version, w *writer) bool {
	if c.how.Program == nil || w.isShared || v.Links != 0 || w.accessed == 0 || w.accessed != v.accessed {
		return false
	}
	samples := c.events.samples()
	if !w.hasBody && len(samples) > 0 {
		end := make([]byte, lagSizeMin)
		isInEnd := func(sample []byte) bool { return bytes.Contains(end, sample) }
		w.hasBody = filestat.ReadAt(file, end, v.Size-lagSizeMin) == nil && slices.ContainsFunc(samples, isInEnd) &&
			!c.how.Program.MayMap(v.stamp.Inode, v.Path) // a later mapping changes its time of access
	}
	return w.hasBody && len(samples) > 0
}
