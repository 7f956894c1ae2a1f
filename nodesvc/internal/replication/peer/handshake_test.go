package peer

import (
	"bufio"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// Two nodes that do not belong together refuse each other's greeting, and say why.
func TestHandshake(t *testing.T) {
	f := func(want string, caller api.NodeID, change func(dialling, accepting *Hello)) {
		t.Helper()
		dialling, accepting := testHello("a"), testHello("b")
		change(&dialling, &accepting)
		here, there := net.Pipe()
		accepted := make(chan error, 1)
		go func() {
			h := handshaker{self: accepting, timeout: time.Second, readTimeout: time.Second}
			_, err := h.accepted(there, caller, func(Hello) error { return nil })
			accepted <- err
			if err != nil {
				_ = there.Close()
			}
		}()
		_, err := handshaker{self: dialling, timeout: time.Second, readTimeout: time.Second}.dialled(here, "b")
		acceptErr := <-accepted
		_, _ = here.Close(), there.Close()
		if want == "" {
			if err != nil || acceptErr != nil {
				t.Errorf("refused: %v, %v", err, acceptErr)
			}
			return
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v does not contain %q", err, want)
		}
		if acceptErr == nil {
			t.Errorf("%s: the accepting node does not refuse", want)
		}
	}
	f("", "", func(_, _ *Hello) {})
	f("", "a", func(_, _ *Hello) {})
	f(`the certificate is of node \"c\", the greeting of node \"a\"`, "c", func(_, _ *Hello) {})
	f("cluster", "", func(d, _ *Hello) { d.Cluster = "ffeeddccbbaa99887766554433221100" })
	f("slot_bits", "", func(d, _ *Hello) { d.SlotBits++ })
	f("state", "", func(d, _ *Hello) { d.State = api.StateHooks })
	f("this is node", "", func(_, a *Hello) { a.Node = "c" })
	f("lower id dials", "", func(d, _ *Hello) { d.Node = "x" })
	f("this node itself", "", func(d, _ *Hello) { d.Node = "b" })
	f("is not 1 to 64", "", func(d, _ *Hello) { d.Node = "" })
	f("EOF", "", func(d, _ *Hello) { d.Nonce = strings.Repeat("x", ownMax) })
}

// The dialling node checks the other's greeting too.
func TestDialledNodeIsChecked(t *testing.T) {
	f := func(want string, reply frame) {
		t.Helper()
		here, there := net.Pipe()
		go func() {
			_, _ = readFrame(bufio.NewReader(there), greetingLimit)
			_, _ = there.Write(encode(reply))
			_ = there.Close()
		}()
		_, err := handshaker{self: testHello("a"), timeout: time.Second}.dialled(here, "b")
		_ = here.Close()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v does not contain %q", err, want)
		}
	}
	own := func(kind uint8, body string) frame { return frame{kind: kind, lane: laneOwn, body: []byte(body)} }
	f(`not "b"`, own(kindGreeting, `{"node": "c"}`))
	f("cluster", own(kindGreeting, `{"node": "b"}`))
	f(`node "b" is older than 16ecb586`, own(kindGreeting, `{"node": "b", "cluster": "00112233445566778899aabbccddeeff", "slot_bits": 8, "state": "managed"}`))
	f("cannot decode the greeting", own(kindGreeting, `{`))
	f("instead of a greeting", own(kindHeartbeat, ""))
	f(`"no\n"`, own(kindRefusal, "no\n"))
	f("malformed frame", frame{kind: 1, lane: laneUrgent})
}

// A node accepts the greeting of 16ecb586, and replies with what that version looks for. It tells an older node why it refuses it.
func TestGreetingsOfOtherVersions(t *testing.T) {
	f := func(abilities, want string) {
		t.Helper()
		here, there := net.Pipe()
		defer here.Close()
		go func() {
			defer there.Close()
			_, _ = handshaker{self: testHello("b"), timeout: time.Minute}.accepted(there, "", func(Hello) error { return nil })
		}()
		const hello = `"cluster":"00112233445566778899aabbccddeeff","node":"a","slot_bits":8,"state":"managed","to":"b"`
		if err := send(here, kindGreeting, []byte("{"+hello+","+abilities+"}")); err != nil {
			t.Fatal(err)
		}
		reply, err := readFrame(bufio.NewReader(here), greetingLimit)
		if err != nil || !strings.Contains(string(reply.body), want) {
			t.Errorf("the reply to %s is %s, without %s: %v", abilities, reply.body, want, err)
		}
	}
	const all, refusal = `"alarms":true,"compares":true,"pieces":true`, `node "a" is older than 16ecb586, and must be upgraded`
	f(all, all)
	f(`"alarms":true,"pieces":true`, refusal)
	f(`"compares":true,"pieces":true`, refusal)
	f(`"alarms":true,"compares":true`, refusal)
}
