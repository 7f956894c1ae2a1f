package tracing

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"mime"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/cenkalti/backoff/v7"
	service "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	common "go.opentelemetry.io/proto/slim/otlp/common/v1"
	resource "go.opentelemetry.io/proto/slim/otlp/resource/v1"
	otlp "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/build"
)

const (
	retryDelayMin = 500 * time.Millisecond
	retryDelayMax = 5 * time.Second
	// responseMax is how many bytes of a collector's response are read.
	responseMax = 4 << 20
)

const (
	protobufType = "application/x-protobuf"
	scopeName    = "github.com/stead-io/stead/dataplane"
	// schemaURL names the version of the semantic conventions that the attributes follow.
	schemaURL = "https://opentelemetry.io/schemas/1.43.0"
)

// collector sends spans as OTLP over HTTP, with protobuf (https://opentelemetry.io/docs/specs/otlp/#otlphttp).
type collector struct {
	url          string
	client       *http.Client
	header       http.Header
	isCompressed bool
	resource     *resource.Resource
	scope        *common.InstrumentationScope
}

func newCollector(base, instance string, logger *slog.Logger) *collector {
	c := &collector{
		url:          strings.TrimSuffix(base, "/") + "/v1/traces",
		client:       &http.Client{Transport: http.DefaultTransport.(*http.Transport).Clone(), CheckRedirect: transport.NoRedirect},
		header:       requestHeader(logger),
		isCompressed: wantsGzip(),
		resource:     &resource.Resource{Attributes: resourceAttributes(instance, logger)},
		scope:        &common.InstrumentationScope{Name: scopeName, Version: build.This().Version},
	}
	c.header.Set("Content-Type", protobufType)
	if c.isCompressed {
		c.header.Set("Content-Encoding", "gzip")
	}
	return c
}

func (c *collector) close() { c.client.CloseIdleConnections() }

// send returns how many spans the collector did not accept. It tries again while the collector is busy or unreachable, for at most
// exportTimeout. If the collector accepts all spans with a warning, that warning is the error.
func (c *collector) send(ctx context.Context, spans []*otlp.Span) (lost uint64, err error) {
	count := uint64(len(spans))
	body, err := c.encode(spans)
	if err != nil {
		return count, err
	}
	delays := backoff.NewExponentialBackOff()
	delays.InitialInterval, delays.MaxInterval = retryDelayMin, retryDelayMax
	post := func() (*service.ExportTracePartialSuccess, error) { return c.post(ctx, body) }
	partial, err := backoff.Retry(ctx, post, backoff.WithBackOff(delays), backoff.WithMaxElapsedTime(exportTimeout))
	if err != nil {
		return count, err
	}
	rejected, message := partial.GetRejectedSpans(), partial.GetErrorMessage()
	if rejected == 0 && message == "" {
		return 0, nil
	}
	return min(uint64(max(0, rejected)), count), fmt.Errorf("%d spans were rejected: %s", rejected, message)
}

func (c *collector) encode(spans []*otlp.Span) ([]byte, error) {
	body, err := proto.Marshal(&service.ExportTraceServiceRequest{ResourceSpans: []*otlp.ResourceSpans{{
		Resource:   c.resource,
		ScopeSpans: []*otlp.ScopeSpans{{Scope: c.scope, SchemaUrl: schemaURL, Spans: spans}},
	}}})
	if err != nil || !c.isCompressed {
		return body, err
	}
	var compressed bytes.Buffer
	writer := gzip.NewWriter(&compressed)
	_, _ = writer.Write(body) // Close reports the error too
	err = writer.Close()
	return compressed.Bytes(), err
}

// post makes one attempt. Its error tells package backoff whether to make another, and when.
func (c *collector) post(ctx context.Context, body []byte) (*service.ExportTracePartialSuccess, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url, bytes.NewReader(body))
	if err != nil {
		return nil, backoff.Permanent(err)
	}
	request.Header = c.header
	response, err := c.client.Do(request)
	if isTransient(err) {
		return nil, err
	}
	if err != nil {
		return nil, backoff.Permanent(err)
	}
	defer response.Body.Close()
	content, err := io.ReadAll(io.LimitReader(response.Body, responseMax))
	if err != nil {
		return nil, backoff.Permanent(err)
	}
	if response.StatusCode/100 != 2 {
		return nil, refusal(response, content)
	}
	partial, err := readPartialSuccess(response.Header.Get("Content-Type"), content)
	return partial, backoff.Permanent(err)
}

// isTransient reports whether a connection has failed. TLS reports its alerts, which would only recur, as "local error" and "remote error".
func isTransient(err error) bool {
	if failed, isNetwork := errors.AsType[*net.OpError](err); isNetwork {
		return failed.Op != "local error" && failed.Op != "remote error"
	}
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// refusal returns the error for a response that is no success (OTLP, "Retryable Response Codes" and "OTLP/HTTP Throttling").
func refusal(response *http.Response, content []byte) error {
	err := fmt.Errorf("the collector responded with %s: %s", response.Status, bytes.TrimSpace(content))
	switch response.StatusCode {
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		if delay := retryAfter(response.Header.Get("Retry-After")); delay > retryDelayMin {
			return backoff.RetryAfter(delay, err)
		}
		return err
	default:
		return backoff.Permanent(err)
	}
}

// retryAfter reads a number of seconds or a date. It returns 0 for any other text.
func retryAfter(text string) time.Duration {
	if date, err := http.ParseTime(text); err == nil {
		return time.Until(date)
	}
	seconds, _ := strconv.ParseInt(text, 10, 32) // a larger number gives the largest
	return time.Duration(seconds) * time.Second
}

// readPartialSuccess reads the body of a success (OTLP, "Partial Success"). It returns nil if the body says nothing.
func readPartialSuccess(contentType string, content []byte) (*service.ExportTracePartialSuccess, error) {
	switch mediaType, _, _ := mime.ParseMediaType(contentType); {
	case mediaType == protobufType:
		var response service.ExportTraceServiceResponse
		err := proto.Unmarshal(content, &response)
		return response.PartialSuccess, err
	case mediaType == "application/json" && len(content) > 0:
		var response struct {
			PartialSuccess struct {
				RejectedSpans json.Number // with or without quotes
				ErrorMessage  string
			}
		}
		err := json.Unmarshal(content, &response)
		rejected, _ := response.PartialSuccess.RejectedSpans.Int64() // 0 if it is missing
		return &service.ExportTracePartialSuccess{RejectedSpans: rejected, ErrorMessage: response.PartialSuccess.ErrorMessage}, err
	default:
		return nil, nil
	}
}
