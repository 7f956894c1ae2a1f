package nodesvc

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
)

// Fields of a response with an image.
const (
	headerKeyBytes     = "Stead-Key-Bytes"    // KeyState.Bytes
	headerFreeBytes    = "Stead-Free-Bytes"   // KeyState.FreeBytes; earlier versions do not send it
	trailerImageDigest = "Stead-Image-Digest" // SHA-256, in hex
)

// imageBufferSize is how many bytes of an image are sent or read at a time.
const imageBufferSize = 256 << 10

// keyImages serves the images of keys, from which other keys are copied.
type keyImages struct{ node *Node }

func (k keyImages) routes() []keyRoute {
	return []keyRoute{
		{method: http.MethodGet, name: keychange.ImageName, serve: k.serveImage, forNodes: true},
		{method: http.MethodGet, name: keychange.DigestName, serve: k.serveDigest, forNodes: true},
	}
}

// open returns a view that was current during the call. It does not keep the slot on this node. The error is fs.ErrNotExist if the key
// has no state.
func (k keyImages) open(r *http.Request) (view View, state KeyState, err error) {
	key, problem := api.LookupKey(r.URL.Query())
	if problem != nil {
		return nil, state, problem
	}
	_, service, problem := k.node.slots.keyed()
	if problem != nil {
		return nil, state, problem
	}
	slot := k.node.View().Slot(key)
	err = k.node.Read(r.Context(), key, func() error {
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
	view, state, err := k.open(r)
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
		k.node.logger.Warn("the image of a key was sent incompletely", "error", err)
		panic(http.ErrAbortHandler)
	}
	w.Header().Set(trailerImageDigest, digest)
	return nil
}

func (k keyImages) serveDigest(w http.ResponseWriter, r *http.Request) error {
	var result keychange.Digest
	view, _, err := k.open(r)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = nil
	case err == nil:
		result.Digest, err = writeImage(r.Context(), io.Discard, view)
	}
	if err == nil {
		writeJSON(w, result)
	}
	return err
}

// writeImage writes an image until ctx ends, closes its view, and returns its digest.
func writeImage(ctx context.Context, to io.Writer, view View) (string, error) {
	digest := sha256.New()
	out := bufio.NewWriterSize(io.MultiWriter(untilDone{ctx}, to, digest), imageBufferSize)
	_, err := view.WriteTo(out)
	if err == nil {
		err = out.Flush()
	}
	return hex.EncodeToString(digest.Sum(nil)), errors.Join(err, view.Close())
}

// untilDone is a writer that discards its data, and fails once a context that holds a slot or belongs to a request has ended.
type untilDone struct{ ctx context.Context }

// Write implements io.Writer.
func (u untilDone) Write(data []byte) (int, error) {
	if u.ctx.Err() != nil {
		return 0, api.NewProblem(api.CodeSlotMoving, "the copy was broken off: a slot is about to move, or the caller has gone")
	}
	return len(data), nil
}
