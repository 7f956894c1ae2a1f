package hooks

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/stead-io/stead/api"
)

// probesMax is how many slots the service is asked for at a time. Python's http.server lets only five new connections wait.
const probesMax = 4

// errUnseen is short, because the history cuts the reason of a blocked slot.
var errUnseen = errors.New("its service has state there that Stead has never seen; save and delete that state, " +
	"or add --assume-empty if the service exports something for an empty slot")

// prober has the connections for probes.
type prober struct {
	client *http.Client
	// closes is set once a response has had a body. A server that writes head and body separately waits 40 ms for an ACK between them,
	// except on a new connection.
	closes atomic.Bool
}

func newProber(dial func(context.Context) (net.Conn, error)) *prober {
	return &prober{client: &http.Client{Transport: &http.Transport{
		DialContext:         func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) },
		MaxIdleConnsPerHost: probesMax, DisableCompression: true,
	}}}
}

// HeldSlots returns those of some slots for which the service exports something.
func (h *Service) HeldSlots(ctx context.Context, slots []api.Slot) ([]api.Slot, error) {
	if h.assumesEmpty {
		return nil, nil
	}
	defer h.prober.client.CloseIdleConnections()
	isHeld := make([]bool, 1<<api.SlotBitsMax)
	probes, ctx := errgroup.WithContext(ctx)
	probes.SetLimit(probesMax)
	for _, slot := range slots {
		probes.Go(func() (err error) {
			isHeld[slot], err = h.probe(ctx, slot)
			return err
		})
	}
	if err := probes.Wait(); err != nil {
		return nil, fmt.Errorf("cannot find out which slots the service has: %w; repair its export, or add --assume-empty if it has no state", err)
	}
	return slices.DeleteFunc(slices.Clone(slots), func(slot api.Slot) bool { return !isHeld[slot] }), nil
}

// probe reports whether the service exports something for a slot. It reads the whole response, because simple servers fail if a client
// leaves early.
func (h *Service) probe(ctx context.Context, slot api.Slot) (isHeld bool, err error) {
	call := hookCall{client: h.prober.client, method: http.MethodGet, slot: slot, timeout: h.pauseMax + hookTimeout, closes: h.prober.closes.Load()}
	call.read = func(response *http.Response) error {
		size, err := io.Copy(io.Discard, response.Body)
		if size > 0 {
			h.prober.closes.Store(true)
		}
		isHeld = size > 0 && response.StatusCode != http.StatusNotFound
		if isHeld {
			return nil // a part is proof enough
		}
		return err
	}
	err = h.callService(ctx, call)
	return isHeld, err
}

// Opened implements nodeslots.Watcher. A release without the file of seen slots has had the service's state of the slots in its log.
func (h *Service) Opened(slots []api.Slot) error { return h.seen.create(slots) }

// Assigned implements nodeslots.Watcher.
func (h *Service) Assigned(slots []api.Slot) error { return h.seen.add(slots...) }

// mayReplace reports whether the service's state of a slot is the cluster's, or the operator has said that there is none.
func (h *Service) mayReplace(slot api.Slot) bool { return h.assumesEmpty || h.seen.has(slot) }

// claim lets an import replace a slot, unless the service has state there that Stead has never seen.
func (h *Service) claim(slot api.Slot) error {
	if !h.mayReplace(slot) {
		held, err := h.HeldSlots(context.Background(), []api.Slot{slot})
		if err != nil {
			return err
		}
		if len(held) > 0 {
			return errUnseen
		}
	}
	return h.seen.add(slot)
}
