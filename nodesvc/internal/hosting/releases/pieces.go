package releases

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/internal/slotclient"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// fetchTimeout limits the attempts to get one piece.
const fetchTimeout = 2 * time.Minute

// pieces keeps the pieces of releases in the store, each as the only database of its key, and gets them from other nodes.
type pieces struct {
	node  *node.Node
	store *keystate.Store
	nodes *slotclient.Client // reaches all nodes, including this one
}

func newPieces(node *node.Node, config Config) pieces {
	p := pieces{node: node, store: config.Store}
	p.nodes = slotclient.New(slotclient.Config{
		Cluster: p, Scheme: node.Security().Scheme(), Actor: "node " + string(node.ID()),
		Node: func(id api.NodeID) *http.Transport {
			return node.Security().Transport(transport.Identity{Role: transport.RoleNode, Name: string(id)})
		},
	}, nil)
	return p
}

// Ring implements slotclient.Cluster.
func (p pieces) Ring(context.Context) (*ring.View, error) { return p.node.View(), nil }

func (p pieces) nameOf(digest string) keystate.Name {
	key := releasecall.PieceKey(digest)
	return keystate.Name{Slot: p.node.View().Slot(key), Key: key}
}

// fetch returns a piece from this node's store if it is a replica, and otherwise from the primary.
func (p pieces) fetch(ctx context.Context, digest string) ([]byte, error) {
	piece, err := p.read(digest)
	if err == nil && releasecall.Digest(piece) == digest {
		return piece, nil
	}
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	p.nodes.SetView(p.node.View())
	err = p.nodes.Retry(ctx, p.nameOf(digest).Slot, func(node ring.Node) error {
		response, err := p.nodes.Open(ctx, node, slotclient.Request{Method: http.MethodGet, Target: releasecall.PieceTarget(digest, 0)})
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if piece, err = readPiece(response.Body, digest); err != nil {
			return slotclient.CopyError("a piece from node "+string(node.ID), err)
		}
		return nil
	})
	return piece, err
}

func readPiece(body io.Reader, digest string) ([]byte, error) {
	piece, err := io.ReadAll(io.LimitReader(body, api.ReleasePieceSize))
	if err == nil && (len(piece) == 0 || len(piece)%releasecall.PageSize != 0 || releasecall.Digest(piece) != digest) {
		err = api.NewProblem(api.CodeInvalid, "the piece does not have its digest, or no whole pages")
	}
	return piece, err
}

func (p pieces) read(digest string) ([]byte, error) {
	stored, err := p.store.Database(p.nameOf(digest))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, api.NewProblem(api.CodeKeyUnknown, "the cluster lacks files of the release").WithNext("deploy them again with --dir or --image")
	} else if err != nil {
		return nil, err
	}
	defer stored.Close()
	piece := make(pages, int(stored.PageCount())*releasecall.PageSize)
	for i := uint32(1); i <= piece.PageCount() && err == nil; i++ {
		err = stored.ReadPage(i, piece.page(i))
	}
	return piece, err
}

func (p pieces) serveGet(w http.ResponseWriter, r *http.Request) error {
	var piece []byte
	digest := r.URL.Query().Get("digest")
	err := p.node.Read(r.Context(), releasecall.PieceKey(digest), func() (err error) {
		piece, err = p.read(digest)
		return err
	})
	if err == nil {
		w.Header().Set("Content-Type", "application/octet-stream")
		_, _ = w.Write(piece) // the caller checks the digest
	}
	return err
}

// serveChange stores a piece that a release has, or deletes one that none has. It looks at the list with the key locked, so a deletion
// cannot follow the upload for a new release.
func (p pieces) serveChange(_ http.ResponseWriter, r *http.Request) (err error) {
	var piece pages
	digest, isUpload := r.URL.Query().Get("digest"), r.Method == http.MethodPut
	if isUpload {
		if piece, err = readPiece(r.Body, digest); err != nil {
			return err
		}
	}
	name := p.nameOf(digest)
	ctx := r.Context()
	if !isUpload {
		ctx = fulldisk.Freeing(ctx)
	}
	err = p.node.UpdateParts(ctx, name.Key, func(yield func([]byte, error) bool) {
		if releasecall.IsNeeded(p.node.Restrictions.Programs(), digest) != isUpload {
			yield(nil, api.NewProblem(api.CodePrecondition, "another command has changed the releases meanwhile"))
			return
		}
		p.store.Stamped(name.Slot, name.Key, p.store.Records(name, piece))(yield)
	})
	if err != nil {
		return err
	}
	return p.node.Read(r.Context(), name.Key, func() error { return nil }) // there is no record if nothing has changed
}

// pages is a piece as keystate.Changes.
type pages []byte

func (pages) PageSize() int       { return releasecall.PageSize }
func (p pages) PageCount() uint32 { return uint32(len(p) / releasecall.PageSize) }
func (pages) Numbers() []uint32   { return nil }
func (p pages) page(number uint32) []byte {
	return p[(number-1)*releasecall.PageSize:][:releasecall.PageSize]
}

func (p pages) ReadPage(number uint32, dst []byte) error {
	copy(dst, p.page(number))
	return nil
}
