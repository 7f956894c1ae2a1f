package dataplane

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// message is the message of the tests' services. It has one text field.
type message = healthpb.HealthCheckRequest

// startGRPC starts a gRPC server with the health service, and one with streams of each kind. cancelled gets a token
// for each call of Wait that its client cancels.
func startGRPC(t *testing.T) (address string, cancelled <-chan struct{}) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{}, 1)
	server := grpc.NewServer()
	healthpb.RegisterHealthServer(server, health.NewServer())
	server.RegisterService(&grpc.ServiceDesc{
		ServiceName: "tests.Talk", HandlerType: (*any)(nil),
		Streams: []grpc.StreamDesc{
			{StreamName: "Echo", ServerStreams: true, ClientStreams: true, Handler: func(_ any, stream grpc.ServerStream) error { return echo(stream) }},
			{StreamName: "Join", ClientStreams: true, Handler: func(_ any, stream grpc.ServerStream) error { return joinWords(stream) }},
			{StreamName: "Split", ServerStreams: true, Handler: func(_ any, stream grpc.ServerStream) error { return splitWords(stream) }},
			{StreamName: "Wait", ServerStreams: true, ClientStreams: true, Handler: func(_ any, stream grpc.ServerStream) error {
				_ = stream.SendHeader(nil)
				<-stream.Context().Done()
				ended <- struct{}{}
				return stream.Context().Err()
			}},
		},
	}, nil)
	serving := make(chan error, 1)
	go func() { serving <- server.Serve(listener) }()
	t.Cleanup(func() { server.Stop(); <-serving })
	return listener.Addr().String(), ended
}

// echo responds to each message, and sends their number in a trailer.
func echo(stream grpc.ServerStream) error {
	incoming, _ := metadata.FromIncomingContext(stream.Context())
	_ = stream.SetHeader(metadata.Pairs("x-key", strings.Join(incoming.Get("stead-key"), ",")))
	for n := 0; ; n++ {
		var received message
		err := stream.RecvMsg(&received)
		if err == io.EOF {
			stream.SetTrailer(metadata.Pairs("x-count", fmt.Sprint(n)))
			return status.Error(codes.DataLoss, "no more / 100% sure")
		}
		if err != nil {
			return err
		}
		if err := stream.SendMsg(&message{Service: "echo " + received.Service}); err != nil {
			return err
		}
	}
}

// joinWords responds to a stream of words with one text.
func joinWords(stream grpc.ServerStream) error {
	var text strings.Builder
	for {
		var word message
		err := stream.RecvMsg(&word)
		if err == io.EOF {
			return stream.SendMsg(&message{Service: text.String()})
		}
		if err != nil {
			return err
		}
		text.WriteString(word.Service + " ")
	}
}

// splitWords responds to a text with a stream of its words.
func splitWords(stream grpc.ServerStream) error {
	var text message
	if err := stream.RecvMsg(&text); err != nil {
		return err
	}
	for word := range strings.FieldsSeq(text.Service) {
		if err := stream.SendMsg(&message{Service: word}); err != nil {
			return err
		}
	}
	return nil
}

// checkOneWayStreams checks a stream from the client and one from the server. Each is longer than the windows of HTTP/2.
func checkOneWayStreams(ctx context.Context, t *testing.T, client *grpc.ClientConn) {
	t.Helper()
	const words = 2_000
	word := strings.Repeat("x", 1_000)
	joining, err := client.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true}, "/tests.Talk/Join")
	if err != nil {
		t.Fatal(err)
	}
	for range words {
		_ = joining.SendMsg(&message{Service: word}) // RecvMsg returns the error
	}
	_ = joining.CloseSend()
	var text message
	if err := joining.RecvMsg(&text); err != nil || text.Service != strings.Repeat(word+" ", words) {
		t.Fatalf("the text has %d bytes, %v", len(text.Service), err)
	}
	splitting, err := client.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, "/tests.Talk/Split")
	if err != nil {
		t.Fatal(err)
	}
	_ = splitting.SendMsg(&text)
	for i := range words {
		var received message
		if err := splitting.RecvMsg(&received); err != nil || received.Service != word {
			t.Fatalf("word %d is %.20q, %v", i, received.Service, err)
		}
	}
	if err := splitting.RecvMsg(new(message)); err != io.EOF {
		t.Errorf("the words end with %v", err)
	}
}

// TestGRPC checks unary and streaming calls from a client with TLS to a node that speaks HTTP/2.
func TestGRPC(t *testing.T) {
	t.Parallel()
	address, cancelled := startGRPC(t)
	cert := newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", api.SchemeH2C+address)), cert.security(t))
	client, err := grpc.NewClient("passthrough:"+proxy.Addr(), grpc.WithTransportCredentials(credentials.NewTLS(cert.config())), grpc.WithAuthority("h"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(t.Context(), "x-shard-key", "k"), wait.Limit)
	defer cancel()

	checks := healthpb.NewHealthClient(client)
	response, err := checks.Check(ctx, &message{})
	if err != nil || response.Status != healthpb.HealthCheckResponse_SERVING {
		t.Errorf("a call returns %v, %v", response, err)
	}
	if _, err = checks.Check(ctx, &message{Service: "none"}); status.Code(err) != codes.NotFound {
		t.Errorf("an error of the service arrives as %v", err)
	}
	if _, err = checks.Check(t.Context(), &message{}); status.Code(err) != codes.InvalidArgument {
		t.Errorf("a call without a key fails with %v", err)
	}

	checkOneWayStreams(ctx, t, client)
	stream, err := client.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, "/tests.Talk/Echo")
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"", "a", strings.Repeat("long ", 100_000)} {
		var received message
		if err := stream.SendMsg(&message{Service: text}); err != nil {
			t.Fatal(err)
		}
		if err := stream.RecvMsg(&received); err != nil || received.Service != "echo "+text {
			t.Fatalf("the response to %.20q is %.20q, %v", text, received.Service, err)
		}
	}
	if head, err := stream.Header(); err != nil || fmt.Sprint(head.Get("x-key")) != "[k]" {
		t.Errorf("the node received %v, %v", head, err)
	}
	_ = stream.CloseSend()
	err = stream.RecvMsg(new(message))
	if status.Code(err) != codes.DataLoss || status.Convert(err).Message() != "no more / 100% sure" || fmt.Sprint(stream.Trailer().Get("x-count")) != "[3]" {
		t.Errorf("the call ended with %v, %v", err, stream.Trailer())
	}

	waiting, cancelWait := context.WithCancel(ctx)
	wait, err := client.NewStream(waiting, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, "/tests.Talk/Wait")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := wait.Header(); err != nil {
		t.Fatal(err) // the call may not have reached the handler
	}
	cancelWait()
	<-cancelled
	if got := proxy.first.transports.H1.Stats.Connects.Load(); got != 1 {
		t.Errorf("the proxy connected %d times", got)
	}
}
