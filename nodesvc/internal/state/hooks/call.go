package hooks

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
)

// hookCall is a request to the service for a slot.
type hookCall struct {
	client  *http.Client
	method  string
	slot    api.Slot
	body    io.Reader // nil: there is none
	length  int64
	timeout time.Duration
	closes  bool // the connection afterwards
	// read reads the response, and may be nil. It gets a 404 too, unless the method is PUT.
	read func(*http.Response) error
}

// callService sends a request, once the service has been healthy.
func (h *Service) callService(ctx context.Context, call hookCall) error {
	if !h.awaitHealthy() {
		return errors.New("the sidecar was closed before the service was healthy")
	}
	ctx, cancel := context.WithTimeout(ctx, call.timeout)
	defer cancel()
	if call.body != nil {
		call.body = io.NopCloser(call.body) // the caller closes it
	}
	request, err := http.NewRequestWithContext(ctx, call.method, fmt.Sprint(h.base, call.slot), call.body)
	if err != nil {
		return err
	}
	request.ContentLength, request.Close = call.length, call.closes
	request.Header.Set(api.HeaderSlot, fmt.Sprint(call.slot))
	response, err := call.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	notFound := response.StatusCode == http.StatusNotFound && call.method != http.MethodPut
	if response.StatusCode/100 != 2 && !notFound {
		text, _ := io.ReadAll(io.LimitReader(response.Body, errorBodyMax))
		return fmt.Errorf("%s %s%d returned %s: %s", call.method, slotsPath, call.slot, response.Status, text)
	}
	if call.read != nil {
		return call.read(response)
	}
	_, _ = io.CopyN(io.Discard, response.Body, drainMax) // so that the connection can be used again
	return nil
}

// awaitHealthy waits until the service has been healthy for the first time. It returns false if the sidecar is closed before that.
func (h *Service) awaitHealthy() bool {
	select {
	case <-h.healthy:
		return true
	default:
	}
	select {
	case <-h.healthy:
		return true
	case <-h.closing:
		return false
	}
}
