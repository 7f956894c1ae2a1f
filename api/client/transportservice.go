package client

import (
	"context"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// settings returns those of the ring. Only a ring leads to a node.
func (t *Transport) settings() api.Settings { return t.routes.Ring().View.Settings }

// firstRing is the routing.Control of a Transport. It keeps the error of the request for the first ring, which package routing only logs.
type firstRing struct {
	*Client
	err error
}

// Ring implements routing.Control.
func (f *firstRing) Ring(ctx context.Context) (view *ring.View, err error) {
	view, f.err = f.Client.Ring(ctx)
	return view, f.err
}

// refusal returns an error if the members do not know the service, unless a saved ring shows that they have known it.
func (f *firstRing) refusal(t *Transport) error {
	if api.CodeOf(f.err) == api.CodeServiceUnknown && t.routes.Ring() == nil {
		return f.err
	}
	return nil
}
