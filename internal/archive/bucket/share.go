package bucket

import (
	"context"
	"fmt"
	"time"
)

const (
	// callsMax is how many calls to a share run at once. Each that hangs takes a thread.
	callsMax = 256
	// lingerMax is how long a call is awaited after its context has ended.
	lingerMax = 2 * time.Second
)

// share is a directory whose calls return after their context has ended, also if a system call does not: NFS waits for its server without
// a limit. Like a request to S3, such a call may still take effect.
type share struct {
	dir   *directory
	calls chan struct{} // has a token for each call that runs
}

func (s share) Put(ctx context.Context, name string, data []byte) error {
	_, err := await(ctx, s, "write", name, func() (any, error) { return nil, s.dir.Put(ctx, name, data) })
	return err
}

func (s share) Get(ctx context.Context, name string) ([]byte, error) {
	return await(ctx, s, "read", name, func() ([]byte, error) { return s.dir.Get(ctx, name) })
}

func (s share) GetRange(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	return await(ctx, s, "read", name, func() ([]byte, error) { return s.dir.GetRange(ctx, name, offset, length) })
}

func (s share) List(ctx context.Context, dir string) ([]Object, error) {
	return await(ctx, s, "list", dir, func() ([]Object, error) { return s.dir.List(ctx, dir) })
}

func (s share) Dirs(ctx context.Context) ([]string, error) {
	return await(ctx, s, "list", "", func() ([]string, error) { return s.dir.Dirs(ctx) })
}

func (s share) Delete(ctx context.Context, names ...string) error {
	_, err := await(ctx, s, "delete in", "", func() (any, error) { return nil, s.dir.Delete(ctx, names...) })
	return err
}

func await[T any](ctx context.Context, s share, verb, name string, call func() (T, error)) (none T, _ error) {
	type outcome struct {
		value T
		err   error
	}
	done := make(chan outcome, 1)
	patient, giveUp := context.WithCancel(context.Background())
	defer giveUp()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(lingerMax, giveUp) })()
	for calls := s.calls; ; calls = nil {
		select {
		case calls <- struct{}{}:
			go func() {
				value, err := call()
				<-s.calls
				done <- outcome{value, err}
			}()
		case o := <-done:
			return o.value, o.err
		case <-patient.Done():
			return none, s.dir.end(verb, name, fmt.Errorf("the file system does not respond: %w", ctx.Err()))
		}
	}
}
