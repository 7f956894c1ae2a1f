package keyops

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// Fields of a response with an image.
const (
	headerKeyBytes     = "Stead-Key-Bytes"    // KeyState.Bytes
	headerFreeBytes    = "Stead-Free-Bytes"   // KeyState.FreeBytes
	trailerImageDigest = "Stead-Image-Digest" // SHA-256, in hex
)

// ImageBufferSize is how many bytes of an image are sent or read at a time.
const ImageBufferSize = 256 << 10

// keyImages serves the images of keys, from which other keys are copied.
type keyImages struct{ *Operations }

// view returns a view that was current during the call. It does not keep the slot on this node. The error is fs.ErrNotExist if the key
// has no state.
func (k keyImages) view(r *http.Request) (view replication.View, state KeyState, err error) {
	key, problem := api.LookupKey(r.URL.Query())
	if problem != nil {
		return nil, state, problem
	}
	_, service, problem := k.Open()
	if problem != nil {
		return nil, state, problem
	}
	if k.Restrictions.IsReserved(key) {
		return nil, state, fs.ErrNotExist
	}
	slot := k.Node.View().Slot(key)
	err = k.Node.Read(r.Context(), key, func() error {
		state, _ = service.Key(slot, key) // ViewKey has the same errors
		opened, err := service.ViewKey(slot, key)
		if err == nil {
			view = opened
		}
		return err
	})
	if err != nil && view != nil {
		_ = view.Close()
	}
	return view, state, err
}

// serveImage breaks the connection if it fails after the header, so that no part looks like the whole.
func (k keyImages) serveImage(w http.ResponseWriter, r *http.Request) error {
	view, state, err := k.view(r)
	if errors.Is(err, fs.ErrNotExist) {
		return api.NewProblem(api.CodeKeyUnknown, "the source has no state").InField("from").WithNext("list the keys: stead keys")
	}
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Trailer", trailerImageDigest)
	w.Header().Set(headerKeyBytes, strconv.FormatInt(state.Bytes, 10))
	w.Header().Set(headerFreeBytes, strconv.FormatInt(state.FreeBytes, 10))
	digest, err := writeImage(r.Context(), w, view)
	if err != nil {
		k.Logger.Warn("the image of a key was sent incompletely", "error", err)
		panic(http.ErrAbortHandler)
	}
	w.Header().Set(trailerImageDigest, digest)
	return nil
}

func (k keyImages) serveDigest(w http.ResponseWriter, r *http.Request) error {
	var result keychange.Digest
	view, _, err := k.view(r)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = nil
	case err == nil:
		result.Digest, err = writeImage(r.Context(), io.Discard, view)
	}
	if err == nil {
		endpoint.WriteJSON(w, result)
	}
	return err
}

// writeImage writes an image until ctx ends, closes its view, and returns its digest.
func writeImage(ctx context.Context, to io.Writer, view replication.View) (string, error) {
	digest := sha256.New()
	out := bufio.NewWriterSize(io.MultiWriter(UntilDone{ctx}, to, digest), ImageBufferSize)
	_, err := view.WriteTo(out)
	if err == nil {
		err = out.Flush()
	}
	return hex.EncodeToString(digest.Sum(nil)), errors.Join(err, view.Close())
}

// DigestOf returns the digest of an image, which is empty if there is none.
func DigestOf(ctx context.Context, open func() (replication.View, error)) (string, error) {
	view, err := open()
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	return writeImage(ctx, io.Discard, view)
}

// UntilDone is a writer that discards its data, and fails once a context that holds a slot or belongs to a request has ended.
type UntilDone struct{ Context context.Context }

// Write implements io.Writer.
func (u UntilDone) Write(data []byte) (int, error) {
	if u.Context.Err() != nil {
		return 0, api.NewProblem(api.CodeSlotMoving, "the copy was broken off: a slot is about to move, or the caller has gone")
	}
	return len(data), nil
}
