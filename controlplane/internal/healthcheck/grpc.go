package healthcheck

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/stead-io/stead/api"
)

// grpcHealthPath is where gRPC's health service listens. No GET can ask it, so an HTTP check of this path is a gRPC check.
const grpcHealthPath = "/grpc.health.v1.Health/Check"

// grpcServing is the status of a healthy service. grpcUnhealthy has the names of the others.
const grpcServing = 1

var grpcUnhealthy = map[int32]string{0: "UNKNOWN", 2: "NOT_SERVING", 3: "SERVICE_UNKNOWN"}

// grpcPrefixSize is the size of what precedes a message: a byte that says whether it is compressed, and its length.
const grpcPrefixSize = 1 + 4

// grpcError is a call that the server has refused.
type grpcError struct {
	code    codes.Code
	message string
}

func (e grpcError) Error() string {
	return fmt.Sprintf("rpc error: code = %s desc = %s", e.code, e.message)
}

// checkGRPC asks the node's health service. Each of that service's two messages has only the field 1, as protobuf's wrappers have.
func (t target) checkGRPC(ctx context.Context) (sent string, err error) {
	sent = fmt.Sprintf("gRPC's health check of %q at %s", fmt.Sprintf("%.*s", textMax, t.node.Check.Service), t.address)
	var status wrapperspb.Int32Value
	err = t.callGRPC(ctx, wrapperspb.String(t.node.Check.Service), &status)
	if refusal, isRefused := errors.AsType[grpcError](err); isRefused && refusal.code == codes.Unimplemented && !t.node.Check.GRPC {
		return sent, nil // the node's check is for a path, and the server has responded
	}
	if err == nil && status.Value != grpcServing {
		err = statusError(cmp.Or(grpcUnhealthy[status.Value], fmt.Sprint(status.Value)))
	}
	return sent, err
}

// callGRPC makes a unary call, which is one POST over HTTP/2 (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md). gRPC's own
// client would add 70 packages to the build, and hide why a connection fails.
func (t target) callGRPC(ctx context.Context, asked, result proto.Message) error {
	message, err := proto.Marshal(asked)
	if err != nil {
		return err
	}
	body := bytes.NewReader(append(grpcPrefix(message), message...))
	request, err := t.newRequest(ctx, http.MethodPost, grpcHealthPath, body)
	if err != nil {
		return err
	}
	for name, values := range request.Header {
		if strings.HasSuffix(name, "-Bin") { // gRPC's servers decode such a value
			values[0] = base64.RawStdEncoding.EncodeToString([]byte(values[0]))
		}
	}
	request.Header.Set("Content-Type", "application/grpc")
	request.Header.Set("TE", "trailers")

	via := t.Security.TransportH2(t.identity())
	via.DisableKeepAlives, via.DisableCompression = true, true
	defer via.CloseIdleConnections() // also ends a dial that outlasts the check
	response, err := via.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	content, err := io.ReadAll(io.LimitReader(response.Body, api.CheckBodyMax))
	if err := cmp.Or(err, grpcRefusal(response)); err != nil {
		return err
	}
	message = content[min(grpcPrefixSize, len(content)):]
	if !bytes.HasPrefix(content, grpcPrefix(message)) {
		return errors.New("the response is not one uncompressed message")
	}
	return proto.Unmarshal(message, result)
}

func grpcPrefix(message []byte) []byte {
	return binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message)))
}

// grpcRefusal returns nil if a response, whose body has been read, has gRPC's status OK.
func grpcRefusal(response *http.Response) error {
	field := func(name string) string { return cmp.Or(response.Trailer.Get(name), response.Header.Get(name)) }
	code, err := strconv.ParseUint(field("Grpc-Status"), 10, 32)
	switch {
	case err != nil && response.StatusCode == http.StatusNotFound:
		return grpcError{codes.Unimplemented, "the HTTP status is 404"}
	case err != nil:
		return fmt.Errorf("the response has the HTTP status %d, and no status of gRPC", response.StatusCode)
	case codes.Code(code) == codes.OK:
		return nil
	}
	message, _ := url.PathUnescape(field("Grpc-Message")) // empty if it is malformed
	return grpcError{codes.Code(code), message}
}
