package archiving

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
	"github.com/stead-io/stead/nodesvc/internal/archiving/keypast"
	"github.com/stead-io/stead/nodesvc/internal/archiving/replay"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// checkFits refuses a state that exceeds the limit of a key.
func (r *restoring) checkFits(key []byte, size int64) error {
	if limit := r.agent.Restrictions.RuleOf(key).Bytes; limit > 0 && size > limit {
		return api.NewProblem(api.CodeKeyFull, "the state of that moment has %d bytes, and the key's limit is %d", size, limit).
			WithNext("raise the limit: stead keys limit KEY --bytes SIZE")
	}
	return nil
}

// withErasure returns the past of a key without what the cluster knows to be erased.
func (r *restoring) withErasure(ctx context.Context, past keypast.Key, key []byte) (keypast.Key, error) {
	erased, err := r.agent.erasedIn(ctx, r.agent.Node.View().Slot(key))
	return past.WithErasure(erased.of(key)), err
}

// noDigests is what present returns for a key that has nothing.
const noDigests = "/"

// present returns the digests of what a restore would replace.
func (r *restoring) present(ctx context.Context, key []byte, withAlarms bool) (digests string, hasState bool, err error) {
	slot, ofAlarms := r.agent.Node.View().Slot(key), ""
	ofState, err := keyops.DigestOf(ctx, func() (replication.View, error) { return r.service.ViewKey(slot, key) })
	if err == nil && withAlarms && r.opened.Alarms != nil {
		ofAlarms, err = keyops.DigestOf(ctx, func() (replication.View, error) { return r.opened.Alarms.Store.ViewKey(slot, key) })
	}
	return ofState + noDigests + ofAlarms, ofState != "", err
}

// foldedPart is the image of a part of a key at a point.
type foldedPart struct {
	point  string
	exists bool
	digest string // empty unless it exists
	bytes  int64  // of a state, see keyops.KeyState
	image  keyops.Spool
}

// fold returns a part of a key, which the caller releases.
func (r *restoring) fold(ctx context.Context, past keypast.Key, point string, part archive.Part) (*foldedPart, error) {
	stream, err := past.Open(ctx, point, part)
	if err != nil {
		return nil, err
	}
	folded, digest := &foldedPart{point: point, image: keyops.Spool{Dir: r.agent.Dir}}, sha256.New()
	if stream.IsEmpty() {
		return folded, nil
	}
	r.report.Begin("reading the archive", max(stream.ImageBytes, stream.RecordBytes))
	if to := io.MultiWriter(&folded.image, digest, r.report); part == archive.Alarms {
		folded.exists, err = r.pool.Fold(ctx, stream, to)
	} else {
		err = r.pool.Load(ctx, stream, func(scratch replay.Service) error { return folded.take(r.agent.KeysOfScratch(scratch), stream, to) })
	}
	if err != nil {
		folded.release()
		return nil, err
	}
	if folded.exists {
		folded.digest = hex.EncodeToString(digest.Sum(nil))
	}
	return folded, nil
}

// take measures the state that an instance has of a stream, as the key's limit will, and writes its image.
func (f *foldedPart) take(service keyops.Service, stream *archive.Stream, to io.Writer) error {
	view, err := service.ViewKey(stream.Slot, stream.Key)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	_, err = view.WriteTo(to)
	state, sizeErr := service.Key(stream.Slot, stream.Key)
	f.exists, f.bytes = true, state.Bytes
	return errors.Join(err, sizeErr, view.Close())
}

// release closes the image's file. An image without one stays readable, so a plan can share it. f may be nil.
func (f *foldedPart) release() {
	if f != nil && f.image.HasFile() {
		f.image.Discard()
	}
}

// reader returns nil if the key does not have the part.
func (f *foldedPart) reader() io.Reader {
	if !f.exists {
		return nil
	}
	return f.image.Reader()
}

func (f *foldedPart) countAlarms() (int, error) {
	image, err := alarms.ReadImage(f.reader())
	if err != nil {
		return 0, err
	}
	return int(image.Count), nil
}
