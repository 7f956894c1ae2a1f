package tlshello

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/crypto/cryptobyte"
)

const lengthMax = 64 << 10

// recorded is a connection whose peer has sent some bytes and left.
type recorded struct {
	net.Conn
	in  io.Reader
	out bytes.Buffer
}

func (r *recorded) Read(p []byte) (int, error)  { return r.in.Read(p) }
func (r *recorded) Write(p []byte) (int, error) { return r.out.Write(p) }

// helloOf returns the message of a client of crypto/tls.
func helloOf(config *tls.Config) []byte {
	config.InsecureSkipVerify = true
	conn := &recorded{in: strings.NewReader("")}
	_ = tls.Client(conn, config).Handshake()
	var message []byte
	for record := range slices.Chunk(conn.out.Bytes(), recordHeadLength+recordLengthMax) {
		message = append(message, record[recordHeadLength:]...)
	}
	return message
}

// helloWith returns a message with an extension for each list of names.
func helloWith(extensions ...[]string) []byte {
	var b cryptobyte.Builder
	b.AddUint8(messageHello)
	b.AddUint24LengthPrefixed(func(b *cryptobyte.Builder) {
		b.AddBytes([]byte("\x03\x03" + strings.Repeat("r", 32) + "\x00" + "\x00\x02\xc0\x2f" + "\x01\x00"))
		if len(extensions) == 0 {
			return
		}
		b.AddUint16LengthPrefixed(func(b *cryptobyte.Builder) {
			for _, names := range extensions {
				b.AddUint16(extensionServerName)
				b.AddUint16LengthPrefixed(func(b *cryptobyte.Builder) { b.AddUint16LengthPrefixed(addNames(names)) })
			}
		})
	})
	return b.BytesOrPanic()
}

func addNames(names []string) cryptobyte.BuilderContinuation {
	return func(b *cryptobyte.Builder) {
		for _, name := range names {
			b.AddUint8(nameOfHost)
			b.AddUint16LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes([]byte(name)) })
		}
	}
}

// inRecords splits a message.
func inRecords(message []byte, size int) (sent []byte) {
	for part := range slices.Chunk(message, size) {
		sent = append(append(sent, recordHandshake, 3, 1, byte(len(part)>>8), byte(len(part))), part...)
	}
	return sent
}

func TestRead(t *testing.T) {
	f := func(sent []byte, want string, wantErr error) {
		t.Helper()
		for _, from := range []io.Reader{bytes.NewReader(sent), iotest.OneByteReader(bytes.NewReader(sent))} {
			name, received, err := Read(from, lengthMax)
			if string(name) != want || err != wantErr {
				t.Errorf("read %q, %v, want %q, %v", name, err, want, wantErr)
			}
			rest, _ := io.ReadAll(from)
			if !bytes.Equal(append(received, rest...), sent) {
				t.Error("the bytes that were read are not those that were sent")
			}
		}
	}
	usual := helloOf(&tls.Config{ServerName: "ann.example.com"})
	for _, size := range []int{1, 3, 4, 100, recordLengthMax} {
		f(inRecords(usual, size), "ann.example.com", nil)
	}
	f(append(inRecords(usual, 500), "early data"...), "ann.example.com", nil)
	f(inRecords(helloOf(&tls.Config{ServerName: "old", MaxVersion: tls.VersionTLS12}), 999), "old", nil)
	f(inRecords(helloOf(&tls.Config{}), 9999), "", nil)
	f(inRecords(helloWith(), 99), "", nil)

	long := helloOf(&tls.Config{ServerName: "long", NextProtos: slices.Repeat([]string{strings.Repeat("p", 250)}, 240)})
	f(inRecords(long, recordLengthMax), "long", nil)
	f(inRecords(long, 10), "", ErrTooLong)
	f(inRecords(long, recordLengthMax+1), "", ErrMalformed)

	f(nil, "", io.EOF)
	f(inRecords(usual, 100)[:105], "", io.ErrUnexpectedEOF)
	f(inRecords(usual, 100)[:50], "", io.ErrUnexpectedEOF)
	f([]byte("*"), "", ErrNotTLS)
	f(inRecords([]byte{2, 0, 0, 0}, 9), "", ErrNotTLS)
	f([]byte{recordHandshake, 3, 1, 0, 0}, "", ErrMalformed)
	f(inRecords([]byte{messageHello, 0, 0, 1, 3}, 9), "", ErrMalformed)
	f(inRecords(helloWith([]string{"a"}), 99), "a", nil)
	f(inRecords(helloWith([]string{""}), 99), "", ErrMalformed)
	f(inRecords(helloWith([]string{"a", "b"}), 99), "", ErrMalformed)
	f(inRecords(helloWith([]string{"a"}, []string{"b"}), 99), "", ErrMalformed)
}

// FuzzRead compares the name with that of crypto/tls. With a size, the data is a message to split into records.
func FuzzRead(f *testing.F) {
	for _, message := range [][]byte{
		helloOf(&tls.Config{ServerName: "ann.example.com", MaxVersion: tls.VersionTLS12}), helloOf(&tls.Config{ServerName: "a"}),
		helloWith(), helloWith([]string{"a"}), helloWith([]string{"a", "b"}), helloWith([]string{"a"}, []string{"b"}),
	} {
		f.Add(message, uint8(7))
		f.Add(inRecords(message, 50), uint8(0))
	}
	f.Fuzz(func(t *testing.T, sent []byte, size uint8) {
		if size > 0 {
			sent = inRecords(sent, int(size))
		}
		name, received, err := Read(iotest.HalfReader(bytes.NewReader(sent)), lengthMax)
		if !bytes.HasPrefix(sent, received) {
			t.Fatalf("received %q", received)
		}
		var theirs *tls.ClientHelloInfo
		_ = tls.Server(&recorded{in: bytes.NewReader(sent)}, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			theirs = hello
			return nil, errors.ErrUnsupported
		}}).Handshake()
		if theirs != nil && err == nil && string(name) != theirs.ServerName {
			t.Fatalf("read %q, but crypto/tls reads %q", name, theirs.ServerName)
		}
		// crypto/tls also skips alerts before and within a hello, and accepts records of any version. No client sends those.
		if theirs != nil && size > 0 && err != nil && err != ErrTooLong {
			t.Fatalf("%v, but crypto/tls reads %q", err, theirs.ServerName)
		}
	})
}
