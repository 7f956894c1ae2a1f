package stateroutes

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pagehash"
)

// offerPath is where a sidecar gets the databases that the services of other nodes have created for its keys, see sqlite.Offer. The
// body is the database; without one, the service has deleted it again. The parameters are key_hex, file, and in hexadecimal digits sum,
// base, mode and any number of unconfirmed.
const offerPath = nodesvc.InternalPrefix + "offer"

// problemSizeMax is how many bytes of another node's error are read.
const problemSizeMax = 64 << 10

// SendOffer sends a database to the node that serves its key.
func SendOffer(ctx context.Context, node *node.Node, offer sqlite.Offer) error {
	view, security := node.View(), node.Security()
	_, _, primary, isServed := view.Locate(offer.Key)
	if !isServed {
		return api.NewProblem(api.CodeOwnerDown, "no node serves the key")
	}
	if primary.ID == node.ID() { // its own offer would wait for the round that has made it
		return api.NewProblem(api.CodeSlotMoving, "the key is on its way to this node, or away from it")
	}
	request, err := offerRequest(ctx, security.Scheme()+"://"+primary.Address, offer)
	if err != nil {
		return err
	}
	request.Header.Set(api.HeaderActor, "node "+string(node.ID()))
	request.Header.Set(api.HeaderNode, string(primary.ID))
	request.Header.Set(api.HeaderCluster, string(view.Table.Cluster))
	request.Close = true
	body := &pageStream{content: offer.Content, closed: make(chan struct{})}
	if offer.Content != nil {
		request.Body, request.ContentLength = body, dbformat.SizeOf(offer.Content)
		defer func() { <-body.closed }() // the transport may read on after the response, and the content is the caller's
	}
	response, err := security.Transport(transport.Identity{Role: transport.RoleNode, Name: string(primary.ID)}).RoundTrip(request)
	if err != nil {
		return api.NewProblem(api.CodeOwnerDown, "cannot reach node %s: %v", primary.ID, err)
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusNoContent {
		return nil
	}
	problem := &api.Problem{}
	if json.NewDecoder(io.LimitReader(response.Body, problemSizeMax)).Decode(problem) != nil || problem.Code == "" || problem.Code == api.CodeNotFound {
		return fmt.Errorf("node %s responded with %s", primary.ID, response.Status)
	}
	return problem
}

func offerRequest(ctx context.Context, node string, offer sqlite.Offer) (*http.Request, error) {
	query := url.Values{"key_hex": {hex.EncodeToString(offer.Key)}, "file": {offer.File}}
	for name, number := range map[string]uint64{"sum": offer.Sum, "base": offer.Base, "mode": uint64(offer.Mode)} {
		query.Set(name, strconv.FormatUint(number, 16))
	}
	for _, sum := range offer.Unconfirmed {
		query.Add("unconfirmed", strconv.FormatUint(sum, 16))
	}
	return http.NewRequestWithContext(ctx, http.MethodPut, node+offerPath+"?"+query.Encode(), nil)
}

// pageStream reads the pages of a database one after another.
type pageStream struct {
	content dbformat.Content
	closed  chan struct{}
	page    []byte
	unread  []byte // of page
	number  uint32 // of page
}

// Read implements io.Reader.
func (p *pageStream) Read(dst []byte) (int, error) {
	if len(p.unread) == 0 {
		if p.number == p.content.PageCount() {
			return 0, io.EOF
		}
		if p.number++; p.page == nil {
			p.page = make([]byte, p.content.PageSize())
		}
		if err := p.content.ReadPage(p.number, p.page); err != nil {
			return 0, err
		}
		p.unread = p.page
	}
	n := copy(dst, p.unread)
	p.unread = p.unread[n:]
	return n, nil
}

// Close implements io.Closer.
func (p *pageStream) Close() error {
	select {
	case <-p.closed:
	default:
		close(p.closed)
	}
	return nil
}

// adoptDatabase handles the offer of another sidecar.
func (s Databases) adoptDatabase(w http.ResponseWriter, r *http.Request) {
	caller, _ := transport.PeerIdentity(r.TLS)
	// Proxies remove Stead-Actor from the requests of clients.
	if r.Header.Get(api.HeaderKey) != "" || r.Header.Get(api.HeaderActor) == "" || r.TLS != nil && caller.Role != transport.RoleNode {
		api.NewProblem(api.CodeForbidden, "%s is only for other nodes", offerPath).WriteTo(w)
		return
	}
	if err := s.receiveOffer(r); err != nil {
		s.Responder.Refuse(w, r, err)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

func (s Databases) receiveOffer(r *http.Request) error {
	offer, err := parseOffer(r)
	if err != nil {
		return err
	}
	if r.ContentLength == 0 {
		return s.Replicator.Adopt(r.Context(), offer)
	}
	file, content, err := s.receiveFile(r)
	if err != nil {
		return err
	}
	defer file.Close()
	if sum, err := pagehash.Sum(content); err != nil || sum != offer.Sum {
		return errors.Join(err, api.NewProblem(api.CodeInvalid, "the database has changed on its way"))
	}
	offer.Content = content
	return s.Replicator.Adopt(r.Context(), offer)
}

func parseOffer(r *http.Request) (offer sqlite.Offer, err error) {
	if offer.Key, offer.File, err = findDatabase(r); err != nil {
		return offer, err
	}
	var mode uint64
	for name, number := range map[string]*uint64{"sum": &offer.Sum, "base": &offer.Base, "mode": &mode} {
		if *number, err = strconv.ParseUint(r.URL.Query().Get(name), 16, 64); err != nil {
			return offer, api.NewProblem(api.CodeInvalid, "%s is no hexadecimal number", name).InField(name)
		}
	}
	for _, text := range r.URL.Query()["unconfirmed"] {
		sum, err := strconv.ParseUint(text, 16, 64)
		if err != nil {
			return offer, api.NewProblem(api.CodeInvalid, "unconfirmed is no hexadecimal number").InField("unconfirmed")
		}
		offer.Unconfirmed = append(offer.Unconfirmed, sum)
	}
	offer.Mode = fs.FileMode(mode).Perm()
	return offer, nil
}
