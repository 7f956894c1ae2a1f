//go:build e2e && linux

package programs

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/stead-io/stead/api"
)

const callPause = 100 * time.Millisecond

var grpcMethods = map[string]*grpc.StreamDesc{"Get": {}, "Watch": {ServerStreams: true}, "Chat": {ServerStreams: true, ClientStreams: true}}

// caller calls one method for one key, again and again.
type caller struct{ client, method, key string }

// callLog runs clients of gRPC until the test ends, and has what they receive.
type callLog struct {
	t       *testing.T
	running sync.WaitGroup

	mu                    sync.Mutex
	nodes                 map[caller]api.NodeID // of the last message; "": there was none since restart
	messages, unavailable int
}

func newCallLog(t *testing.T) *callLog {
	l := &callLog{t: t, nodes: make(map[caller]api.NodeID)}
	t.Cleanup(l.running.Wait)
	return l
}

func (l *callLog) receive(c caller, node string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.nodes[c] = api.NodeID(node)
	l.messages++
}

func (l *callLog) fail(c caller, code codes.Code, text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if code == codes.Unavailable {
		l.unavailable++
	} else if l.t.Context().Err() == nil {
		l.t.Errorf("%v ends with %v: %s", c, code, text)
	}
}

// add returns the callers of a client, from which messages are expected.
func (l *callLog) add(client string, keys []string) (callers []caller) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, key := range keys {
		for method := range grpcMethods {
			c := caller{client, method, key}
			l.nodes[c], callers = "", append(callers, c)
		}
	}
	return callers
}

// restart forgets from which nodes the callers have heard.
func (l *callLog) restart() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.nodes {
		l.nodes[c] = ""
	}
}

// allReach reports whether each caller's last message is from its key's node.
func (l *callLog) allReach(nodeOf func(key string) api.NodeID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c, node := range l.nodes {
		if node == "" || node != nodeOf(c.key) {
			return false
		}
	}
	return true
}

// tally returns the counts since the last call.
func (l *callLog) tally() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	text := fmt.Sprintf("%d messages, %d times UNAVAILABLE", l.messages, l.unavailable)
	l.messages, l.unavailable = 0, 0
	return text
}

func (l *callLog) startGo(address, security string, keys []string) {
	transport := insecure.NewCredentials()
	if security == "tls" {
		transport = credentials.NewTLS(&tls.Config{InsecureSkipVerify: true})
	}
	client, err := grpc.NewClient("passthrough:"+address, grpc.WithTransportCredentials(transport))
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() { _ = client.Close() })
	for _, c := range l.add("grpc-go "+security, keys) {
		l.running.Go(func() {
			for ; l.t.Context().Err() == nil; time.Sleep(callPause) {
				if err := l.call(client, c); err != nil {
					l.fail(c, status.Code(err), err.Error())
				}
			}
		})
	}
}

// call makes one call with grpc-go.
func (l *callLog) call(client *grpc.ClientConn, c caller) error {
	ctx, cancel := context.WithCancel(metadata.AppendToOutgoingContext(l.t.Context(), "x-shard-key", c.key))
	defer cancel()
	kind := grpcMethods[c.method]
	stream, err := client.NewStream(ctx, kind, "/tests.Nodes/"+c.method)
	if err != nil {
		return err
	}
	for isFirst := true; isFirst || kind.ServerStreams; isFirst = false {
		if kind.ClientStreams {
			time.Sleep(callPause)
		}
		if isFirst || kind.ClientStreams {
			_ = stream.SendMsg(wrapperspb.String("client")) // RecvMsg returns the error
		}
		var name wrapperspb.StringValue
		if err := stream.RecvMsg(&name); err != nil {
			return err
		}
		l.receive(c, strings.TrimSpace(name.Value))
	}
	return nil
}

func (l *callLog) startJS(program, address, security string, keys []string) {
	client := "grpc-js " + security
	l.add(client, keys)
	command := exec.CommandContext(l.t.Context(), "node", append([]string{program, "call", address, security}, keys...)...)
	command.Stderr = os.Stderr
	output, err := command.StdoutPipe()
	if err == nil {
		err = command.Start()
	}
	if err != nil {
		l.t.Fatal(err)
	}
	l.running.Go(func() {
		for lines := bufio.NewScanner(output); lines.Scan(); {
			words := strings.SplitN(lines.Text(), " ", 4)
			c := caller{client, words[0], words[1]}
			if len(words) == 3 {
				l.receive(c, words[2])
				continue
			}
			code, _ := strconv.Atoi(words[2]) // an error without a code fails as OK
			l.fail(c, codes.Code(code), words[3])
		}
		_ = command.Wait() // the end of the test has killed it
	})
}
