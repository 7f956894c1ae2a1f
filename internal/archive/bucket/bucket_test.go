package bucket_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive/bucket"
	"github.com/stead-io/stead/internal/testkit/s3"
)

func TestConformance(t *testing.T) {
	kinds := map[string]func(*testing.T) bucket.Bucket{
		"memory":    func(*testing.T) bucket.Bucket { return new(bucket.Memory) },
		"directory": func(t *testing.T) bucket.Bucket { return bucket.Dir(t.TempDir()) },
		"share": func(t *testing.T) bucket.Bucket {
			return open(t, api.ArchiveLocation{URL: "file://" + t.TempDir()}, bucket.Options{})
		},
		"s3": func(t *testing.T) bucket.Bucket {
			server := s3.Start(t)
			put(t, server.Open(t, "a b+c/ü&=%41-other"), "x/y", "of a neighbour")
			return server.Open(t, "a b+c/ü&=%41")
		},
	}
	for name, open := range kinds {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := open(t)
			for _, check := range []func(*testing.T, bucket.Bucket){checkEmpty, checkReads, checkListings, checkEmpty, checkConcurrent} {
				check(t, b)
			}
		})
	}
}

func checkEmpty(t *testing.T, b bucket.Bucket) {
	wantNames(t, b, "")
	wantNames(t, b, "a/b/")
	if dirs, err := b.Dirs(t.Context()); err != nil || len(dirs) > 0 {
		t.Errorf("Dirs = %q, %v", dirs, err)
	}
	_, err := b.Get(t.Context(), "a/missing")
	wantError(t, err, fs.ErrNotExist, "a/missing")
	_, err = b.GetRange(t.Context(), "a/missing", 0, 1)
	wantError(t, err, fs.ErrNotExist, "a/missing")
	must(t, b.Delete(t.Context(), "a/missing"))
	must(t, b.Delete(t.Context()))
}

func checkReads(t *testing.T, b bucket.Bucket) {
	for _, content := range []string{"", "<Error><Code>x</Code></Error>", strings.Repeat("large", 1<<20), "0123456789"} {
		put(t, b, "a/o", content)
		if got, err := b.Get(t.Context(), "a/o"); err != nil || string(got) != content {
			t.Errorf("Get = %.20q, %v; want %.20q", got, err, content)
		}
	}
	f := func(offset, length int64, want string, wantErr error) {
		t.Helper()
		if got, err := b.GetRange(t.Context(), "a/o", offset, length); string(got) != want || !errors.Is(err, wantErr) {
			t.Errorf("GetRange(%d, %d) = %q, %v", offset, length, got, err)
		}
	}
	f(0, 1, "0", nil)
	f(3, 4, "3456", nil)
	f(0, 10, "0123456789", nil)
	f(4, 0, "", nil)
	f(9, 2, "", bucket.ErrShort)
	f(10, 1, "", bucket.ErrShort)
	f(20, 5, "", bucket.ErrShort)
	must(t, b.Delete(t.Context(), "a/o"))
}

func checkListings(t *testing.T, b bucket.Bucket) {
	names := []string{"a-b/1", "a/in-x", "a/in/1", "a/in/2 +%2F&<é>", "ab/1", "top"}
	for _, name := range slices.Backward(names) {
		put(t, b, name, name)
	}
	wantNames(t, b, "", names...)
	wantNames(t, b, "a/", names[1:4]...)
	wantNames(t, b, "a/in/", names[2:4]...)
	if found, err := b.List(t.Context(), "ab/"); err != nil || len(found) != 1 || found[0].Size != 4 || found[0].Modified.IsZero() {
		t.Errorf("List = %v, %v", found, err)
	}
	if dirs, err := b.Dirs(t.Context()); err != nil || !slices.Equal(dirs, []string{"a", "a-b", "ab"}) {
		t.Errorf("Dirs = %q, %v", dirs, err)
	}
	must(t, b.Delete(t.Context(), "a/in/1", "a/missing"))
	wantNames(t, b, "a/in/", names[3])
	must(t, b.Delete(t.Context(), names...))
}

// checkConcurrent writes into a directory that others empty.
func checkConcurrent(t *testing.T, b bucket.Bucket) {
	var group errgroup.Group
	content := bytes.Repeat([]byte("x"), 50_000)
	for writer := range 3 {
		group.Go(func() error {
			for i := range 10 {
				if err := putListDelete(t.Context(), b, fmt.Sprintf("a/in/%d-%d", writer, i), content); err != nil {
					return err
				}
			}
			return nil
		})
	}
	must(t, group.Wait())
}

func putListDelete(ctx context.Context, b bucket.Bucket, name string, content []byte) error {
	if err := b.Put(ctx, name, content); err != nil {
		return err
	}
	found, err := b.List(ctx, "a/")
	hasPart := slices.ContainsFunc(found, func(o bucket.Object) bool { return o.Size != int64(len(content)) })
	if err != nil || hasPart || !slices.ContainsFunc(found, func(o bucket.Object) bool { return o.Name == name }) {
		return fmt.Errorf("after Put of %s, List = %v, %v", name, found, err)
	}
	return b.Delete(ctx, name)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func put(t *testing.T, b bucket.Bucket, name, content string) {
	t.Helper()
	must(t, b.Put(t.Context(), name, []byte(content)))
}

func wantNames(t *testing.T, b bucket.Bucket, dir string, want ...string) {
	t.Helper()
	found, err := b.List(t.Context(), dir)
	if err != nil || !slices.EqualFunc(found, want, func(o bucket.Object, name string) bool { return o.Name == name }) {
		t.Errorf("List(%q) = %.20v, %v; want %.20q", dir, found, err, want)
	}
}

// wantError checks that an error has a text, and wraps the sentinel and no other. The sentinel may be nil.
func wantError(t *testing.T, err, sentinel error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), s3.SecretKey) {
		t.Errorf("got error %v, want one with %q", err, text)
	}
	for _, known := range []error{fs.ErrNotExist, fs.ErrPermission, bucket.ErrShort} {
		if errors.Is(err, known) != (known == sentinel) {
			t.Errorf("error %v: errors.Is(%v) = %t", err, known, known != sentinel)
		}
	}
}

// allCalls makes each call once, and returns the errors by the permission that the call needs.
func allCalls(ctx context.Context, b bucket.Bucket) map[string]error {
	_, get := b.Get(ctx, "a/o")
	_, getRange := b.GetRange(ctx, "a/o", 1, 2)
	_, list := b.List(ctx, "a/")
	_, dirs := b.Dirs(ctx)
	return map[string]error{
		"s3:GetObject": get, "s3:GetObject and s3:ListBucket": getRange, "s3:ListBucket": list, "need s3:ListBucket": dirs,
		"s3:PutObject": b.Put(ctx, "a/p", []byte("new")), "s3:DeleteObject": b.Delete(ctx, "a/p"),
	}
}
