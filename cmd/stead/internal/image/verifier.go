package image

import (
	"crypto/sha256"
	"fmt"
	"hash"
	"io"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// verifier fails unless what it reads has the size of a part, and its digest if the part has one.
type verifier struct {
	from     io.Reader
	part     v1.Descriptor
	progress func(bytes int)
	sum      hash.Hash
	size     int64
	isDone   bool
	failure  error
}

func newVerifier(from io.Reader, part v1.Descriptor) *verifier {
	v := &verifier{from: from, part: part, progress: func(int) {}, sum: sha256.New()}
	if part.Digest.Hex != "" {
		v.sum, v.failure = v1.Hasher(part.Digest.Algorithm)
	}
	return v
}

func (v *verifier) Read(buffer []byte) (int, error) {
	if v.failure != nil {
		return 0, v.failure
	} else if v.isDone {
		return 0, io.EOF
	}
	n, err := v.from.Read(buffer)
	v.sum.Write(buffer[:n])
	v.size += int64(n)
	v.progress(n)
	v.isDone = err != nil
	if v.failure = v.check(err); v.failure != nil {
		return n, v.failure
	}
	return n, err
}

// check gets the error of the last read.
func (v *verifier) check(err error) error {
	switch {
	case v.size > v.part.Size:
		return fmt.Errorf("it is longer than the %d bytes that its manifest says", v.part.Size)
	case err == nil:
		return nil
	case v.size < v.part.Size:
		return fmt.Errorf("it was cut off after %d of %d bytes: %v", v.size, v.part.Size, err)
	}
	if got := fmt.Sprintf("%x", v.sum.Sum(nil)); v.part.Digest.Hex != "" && got != v.part.Digest.Hex {
		return fmt.Errorf("it has the digest %s:%s, not %s", v.part.Digest.Algorithm, got, v.part.Digest)
	} else if err != io.EOF {
		return err
	}
	return nil
}
