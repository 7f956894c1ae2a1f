package limits

import (
	"io"
	"net/http"
	"strings"
	"sync"

	"github.com/stead-io/stead/api"
)

// uploadMin is the size above which a body is an upload. The size of a smaller one says little about what it stores.
const uploadMin = 1 << 20

// uploads has the bytes of the uploads in progress, by key.
type uploads struct {
	mu    sync.Mutex
	bytes map[string]int64
}

// Upload is the body of a request for a key with a limit of bytes. The uploads that a key has in progress cannot exceed that limit
// together. Otherwise its program would be killed in the middle of them, and leave temporary files that fill the key.
type Upload struct {
	io.ReadCloser
	limiter *Limiter
	key     string
	limit   int64
	read    int64
	refusal *api.Problem

	// uploads.mu guards these.
	claimed  int64
	hasEnded bool
}

// BeginUpload refuses a request whose body is too long for its key. It returns no Upload if the body needs no watching. Otherwise the
// caller ends the Upload, and reads a body of unknown length through it.
func (l *Limiter) BeginUpload(r *http.Request, key []byte) (*Upload, *api.Problem) {
	isShort := r.ContentLength >= 0 && r.ContentLength <= uploadMin
	if isShort || l.sizeOf == nil || !MayStore(r) {
		return nil, nil
	}
	limit := l.restrictions.RuleOf(key).Bytes
	if limit == 0 || hasMessages(r) {
		return nil, nil
	}
	u := &Upload{ReadCloser: r.Body, limiter: l, key: string(key), limit: limit}
	if problem := u.claim(r.ContentLength); problem != nil {
		l.table.Refuse(key, l.now())
		return nil, problem
	}
	return u, nil
}

// hasMessages reports whether a request is a stream of gRPC or Connect. Like a socket, it may last for days.
func hasMessages(r *http.Request) bool {
	kind := r.Header.Get("Content-Type")
	return strings.HasPrefix(kind, "application/grpc") || strings.HasPrefix(kind, "application/connect+")
}

// Read implements io.Reader. Beyond the limit it fails with the problem key_full, so the service sees an upload that has broken off.
func (u *Upload) Read(to []byte) (n int, err error) {
	if u.refusal == nil {
		n, err = u.ReadCloser.Read(to)
		u.read += int64(n)
		u.refusal = u.claim(u.read)
	}
	if u.refusal != nil {
		return 0, u.refusal
	}
	return n, err
}

// claim says that the upload has at least some size.
func (u *Upload) claim(size int64) *api.Problem {
	if size <= uploadMin {
		return nil
	}
	all := &u.limiter.uploads
	all.mu.Lock()
	defer all.mu.Unlock()
	if u.hasEnded || size <= u.claimed {
		return nil
	}
	others := all.bytes[u.key] - u.claimed
	if size > u.limit-others {
		return u.limiter.countFull([]byte(u.key), tooLong(size, others, u.limit))
	}
	if all.bytes == nil {
		all.bytes = make(map[string]int64)
	}
	all.bytes[u.key] = others + size
	u.claimed = size
	return nil
}

func tooLong(size, others, limit int64) *api.Problem {
	problem := api.NewProblem(api.CodeKeyFull, "the upload has at least %d bytes, others in progress have %d, and the key's limit is %d", size, others, limit)
	problem.RetryAfter = operatorRetryAfter
	return problem.WithNext("send less, or have an operator raise the limit: stead keys limit KEY --bytes SIZE")
}

// End ends the upload, which may be nil.
func (u *Upload) End() {
	if u == nil {
		return
	}
	all := &u.limiter.uploads
	all.mu.Lock()
	defer all.mu.Unlock()
	u.hasEnded = true
	if left := all.bytes[u.key] - u.claimed; left > 0 {
		all.bytes[u.key] = left
	} else {
		delete(all.bytes, u.key)
	}
}
