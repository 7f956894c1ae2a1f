// Package bucket stores objects by name: in an S3-compatible bucket, in a directory, or in memory. It knows nothing of what they mean.
//
// Its invariants: an object appears whole or not at all; after Put has returned nil, it is durable and listed; a call returns all that
// was asked for, or an error.
package bucket

import (
	"context"
	"time"
)

// Bucket stores objects. Names have parts that are separated by slashes, and are relative to the bucket's URL. Its methods are safe for
// concurrent use, and repeat a request that has failed for a passing reason a few times.
//
// Errors name the object. They wrap fs.ErrNotExist only if the object is missing and the bucket is there, and fs.ErrPermission if the
// bucket refuses the request or the credentials.
type Bucket interface {
	Put(ctx context.Context, name string, data []byte) error
	Get(ctx context.Context, name string) ([]byte, error)
	// GetRange returns length bytes. If the object ends before, the error wraps ErrShort.
	GetRange(ctx context.Context, name string, offset, length int64) ([]byte, error)
	// List returns the objects in and below a directory, which ends with a slash, in the order of their names.
	List(ctx context.Context, dir string) ([]Object, error)
	// Dirs returns the names of the directories at the top, in order and without a slash.
	Dirs(ctx context.Context) ([]string, error)
	// Delete deletes objects. A missing one is no error.
	Delete(ctx context.Context, names ...string) error
}

// Object describes an object.
type Object struct {
	Name     string // whole, as for Get
	Size     int64
	Modified time.Time // by the bucket's clock
	IsCold   bool      // it is in a storage class that cannot be read at once
}
