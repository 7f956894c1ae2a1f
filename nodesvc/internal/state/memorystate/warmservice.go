package memorystate

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"sync"

	"github.com/stead-io/stead/api"
)

// applyPath is where a service on a replica gets the changes that other nodes have replicated.
const applyPath = "/.stead/apply"

// Limits of what is read of a response, in bytes: for the error, and so that its connection can be used again.
const (
	errorBodyMax = 200
	drainMax     = 4 << 10
)

// WarmService returns a function that passes a change on to the service at a host.
func WarmService(host string, transport http.RoundTripper, logger *slog.Logger) func(context.Context, Change) error {
	client := &http.Client{Transport: transport}
	url := "http://" + host + applyPath
	var warn sync.Once
	return func(ctx context.Context, change Change) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(change.Data))
		if err != nil {
			return err
		}
		length := HeaderStateLength
		if change.IsRecord {
			length = HeaderRecordLength
		}
		request.Header.Set(length, strconv.Itoa(len(change.Data)))
		request.Header.Set(api.HeaderKey, api.EncodeKey(change.Key))
		request.Header.Set(HeaderState, strconv.FormatUint(change.Copy, 10))
		response, err := client.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		text, _ := io.ReadAll(io.LimitReader(response.Body, errorBodyMax))
		_, _ = io.CopyN(io.Discard, response.Body, drainMax) // so that the connection can be used again
		if response.StatusCode/100 == 2 {
			return nil
		}
		err = fmt.Errorf("POST %s returned %s: %s", applyPath, response.Status, text)
		if response.StatusCode != http.StatusConflict {
			warn.Do(func() {
				logger.Warn("the service does not accept the state of replicas in advance, it gets it when it needs it", "error", err)
			})
		}
		return err
	}
}
