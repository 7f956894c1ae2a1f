package image

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"fmt"
	"io"
	"os/exec"
	"strings"

	"github.com/klauspost/compress/zstd"
)

const (
	// windowMax limits the memory for what is compressed with Zstandard or xz, in bytes.
	windowMax = 128 << 20
	// headSize is how many bytes show a compression.
	headSize = 10
)

// decompress goes by the first bytes, because tools disagree about media types.
func decompress(r io.Reader) (io.ReadCloser, error) {
	buffered := bufio.NewReaderSize(r, 256<<10)
	head, _ := buffered.Peek(headSize) // the next read has the error again
	if open := decompressorOf(head); open != nil {
		return open(buffered)
	}
	return io.NopCloser(buffered), nil
}

// decompressorOf knows the compressions that docker load takes. It returns nil for any other beginning.
func decompressorOf(head []byte) func(io.Reader) (io.ReadCloser, error) {
	has := func(offset int, magic string) bool {
		return len(head) > offset && bytes.HasPrefix(head[offset:], []byte(magic))
	}
	isSkippable := has(1, "\x2a\x4d\x18") && head[0]&0xf0 == 0x50 // pzstd begins with such a frame; see RFC 8878, section 3.1.2
	switch {
	case has(0, "\x1f\x8b"):
		return func(r io.Reader) (io.ReadCloser, error) { return gzip.NewReader(r) }
	case has(0, "\x28\xb5\x2f\xfd"), isSkippable:
		return openZstandard
	case has(0, "BZh") && has(4, "1AY&SY"):
		return func(r io.Reader) (io.ReadCloser, error) { return io.NopCloser(bzip2.NewReader(r)), nil }
	case has(0, "\xfd7zXZ\x00"):
		return openXZ
	}
	return nil
}

func openZstandard(r io.Reader) (io.ReadCloser, error) {
	decoder, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(windowMax))
	if err != nil {
		return nil, err
	}
	return decoder.IOReadCloser(), nil
}

// xzOutput is that of the program xz, which Docker runs too. The library ulikunitz/xz takes twice as long, and cannot read files with a
// filter for machine code, such as those of xz --x86.
type xzOutput struct {
	*io.PipeReader
	ended chan struct{}
}

func openXZ(r io.Reader) (io.ReadCloser, error) {
	var complaint strings.Builder
	reader, writer := io.Pipe()
	command := exec.Command("xz", "--decompress", "--stdout", fmt.Sprint("--memlimit-decompress=", windowMax))
	command.Stdin, command.Stdout, command.Stderr = r, writer, &complaint
	if err := command.Start(); err != nil {
		return nil, fmt.Errorf("it is compressed with xz, so this computer needs that program: %w", err)
	}
	output := xzOutput{reader, make(chan struct{})}
	go func() {
		defer close(output.ended)
		err := command.Wait()
		if err != nil {
			err = fmt.Errorf("%w: %s", err, strings.TrimSpace(complaint.String()))
		}
		writer.CloseWithError(err)
	}()
	return output, nil
}

// Close returns when xz no longer reads its input. It ends at its next write.
func (o xzOutput) Close() error {
	err := o.PipeReader.Close()
	<-o.ended
	return err
}
