package shipper

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
)

// keyWaitMax is how long an image waits for an update of its key, before other slots get their turn.
const keyWaitMax = 5 * time.Second

// errNotDue says that a key has grown with its records after all: they were those of a large change that was not complete yet.
var errNotDue = errors.New("the key needs no image")

// imageUploader takes images and uploads them, in bundles of their own.
type imageUploader struct {
	*session
	added      chan struct{}  // has a token after work was added
	queuedKeys atomic.Int64   // whose images are yet to be taken
	slotSizes  []atomic.Int64 // of the last images of whole slots

	queue    sync.Mutex
	bases    []*base
	others   []dueImage
	declined []dueImage // whose records count on

	// Only its goroutine uses these.
	bundle    archive.Bundle
	size      int                 // of bundle
	follows   map[api.Slot]uint64 // the records that must be uploaded before bundle
	completed []*base             // by bundle
}

func newImageUploader(s *session) *imageUploader {
	return &imageUploader{
		session: s, added: make(chan struct{}, 1), slotSizes: make([]atomic.Int64, s.Slots), follows: make(map[api.Slot]uint64),
	}
}

// add queues the bases of lines, and single images.
func (u *imageUploader) add(bases []*base, others []dueImage) {
	if len(bases)+len(others) == 0 {
		return
	}
	for _, b := range bases {
		u.queuedKeys.Add(int64(len(b.left)))
	}
	u.queuedKeys.Add(int64(len(others)))
	u.queue.Lock()
	defer u.queue.Unlock()
	u.bases, u.others = append(u.bases, bases...), append(u.others, others...)
	signal(u.added)
}

func (u *imageUploader) takeDeclined() (declined []dueImage) {
	u.queue.Lock()
	defer u.queue.Unlock()
	declined, u.declined = u.declined, nil
	return declined
}

func (u *imageUploader) run() {
	var postponed []*base
	for delay := time.Duration(0); u.ctx.Err() == nil; {
		if len(postponed) > 0 {
			delay = min(max(2*delay, u.every()), u.round())
			u.pause(delay, u.added)
		} else {
			select {
			case <-u.ctx.Done():
			case <-u.added:
			}
			delay = 0
		}
		u.queue.Lock()
		bases, others := append(postponed, u.bases...), u.others
		u.bases, u.others = nil, nil
		u.queue.Unlock()
		postponed = u.work(bases, others)
	}
}

// work uploads images, and returns the bases that it has to continue later.
func (u *imageUploader) work(bases []*base, others []dueImage) (postponed []*base) {
	var failure error
	for _, b := range bases {
		u.queuedKeys.Add(-int64(len(b.left))) // one that is postponed does not keep other lines from beginning
		switch err := u.continueBase(b); {
		case err == nil:
		case api.CodeOf(err) == api.CodeNotOwner:
			b.isAbandoned.Store(true)
		case api.CodeOf(err) == api.CodeSlotMoving:
			postponed = append(postponed, b)
		default:
			postponed, failure = append(postponed, b), fmt.Errorf("cannot take an image in slot %d: %w", b.begin.Slot, err)
		}
	}
	for _, of := range others {
		if err := u.take(of, nil); err == errNotDue || api.CodeOf(err) == api.CodeSlotMoving {
			u.queue.Lock()
			u.declined = append(u.declined, of)
			u.queue.Unlock()
		} else if err != nil { // the key's records still restore it
			u.Logger.Debug("cannot take an image", "slot", of.slot, "error", err)
		}
		u.queuedKeys.Add(-1)
	}
	u.note(takingImages, failure)
	u.send()
	for _, b := range postponed {
		u.queuedKeys.Add(int64(len(b.left)))
	}
	return postponed
}

func (u *imageUploader) continueBase(b *base) error {
	for ; len(b.left) > 0 && !b.isAbandoned.Load(); b.left = b.left[1:] {
		if err := u.take(dueImage{subject: b.left[0]}, b); err != nil {
			return err
		}
	}
	if b.left = nil; !b.isAbandoned.Load() {
		u.bundle.Completes = append(u.bundle.Completes, archive.Complete{Slot: b.begin.Slot, Line: b.begin.Line, Chunks: b.chunks})
		u.completed = append(u.completed, b)
	}
	return nil
}

// take adds an image to the bundle, which it uploads whenever that is full. b is the base to which it belongs, or nil.
func (u *imageUploader) take(of dueImage, b *base) error {
	if err := u.ctx.Err(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(u.ctx, keyWaitMax)
	view, at, err := u.shipper.Image(ctx, of.slot, []byte(of.key), of.part)
	cancel()
	chunk := archive.Chunk{Slot: of.slot, Part: of.part, Key: []byte(of.key), At: at, Time: time.Now()}
	if errors.Is(err, fs.ErrNotExist) && of.key != "" {
		chunk.IsAbsent, chunk.IsLast = true, true
		u.addChunk(chunk, b)
		return nil
	} else if err != nil {
		return err
	}
	if b == nil && of.key != "" && !u.hasOutgrown(of.subject, of.bytes) {
		_ = view.Close() // it has read nothing
		return errNotDue
	}
	image := &spool{ctx: u.ctx, log: u.Log}
	defer image.close()
	_, err = view.WriteTo(image)
	if err = errors.Join(err, view.Close()); err != nil {
		return err
	}
	if of.key == "" {
		u.slotSizes[of.slot].Store(image.size)
	}
	return u.addChunks(chunk, image, b)
}

func (u *imageUploader) addChunks(chunk archive.Chunk, image *spool, b *base) error {
	r, err := image.reader()
	if err != nil {
		return err
	}
	defer r.Close()
	for left := image.size; !chunk.IsLast; chunk.Index++ {
		chunk.Data = make([]byte, min(left, archive.ChunkSizeMax))
		if _, err := io.ReadFull(r, chunk.Data); err != nil {
			return err
		}
		left -= int64(len(chunk.Data))
		chunk.IsLast = left == 0
		if u.addChunk(chunk, b); u.ctx.Err() != nil {
			return u.ctx.Err()
		}
	}
	return nil
}

func (u *imageUploader) addChunk(chunk archive.Chunk, b *base) {
	size := recordOverhead + len(chunk.Key) + len(chunk.Data)
	if u.size+size > archive.BundleSizeMax {
		u.send()
	}
	if b != nil {
		chunk.Base, chunk.Number = b.begin.Line, b.chunks
		b.chunks++
	}
	u.bundle.Chunks, u.size = append(u.bundle.Chunks, chunk), u.size+size
	u.follows[chunk.Slot] = chunk.At.Seq
}

// send uploads the bundle after the records that it follows. It tries until that succeeds, or the session ends.
func (u *imageUploader) send() {
	for !u.bundle.IsEmpty() && u.ctx.Err() == nil {
		var err error
		if len(u.follows) > 0 {
			err = u.await(u.ctx, maps.Clone(u.follows))
		}
		if (err == nil || api.CodeOf(err) == api.CodeNotOwner) && u.upload(uploadingImages, &u.bundle) == nil {
			break
		}
		u.pause(4*u.every(), nil)
	}
	for _, b := range u.completed {
		b.isUploaded.Store(true)
	}
	u.bundle, u.size, u.completed = archive.Bundle{}, 0, nil
	clear(u.follows)
}
