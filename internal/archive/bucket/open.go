package bucket

import (
	"cmp"
	"sync/atomic"

	"github.com/stead-io/stead/api"
)

// Options say how a bucket is reached.
type Options struct {
	// CredentialsFile has the credentials for S3. If it is empty, the usual variables do.
	CredentialsFile string
	// UsesMetadata asks the metadata service of the cloud for credentials instead.
	UsesMetadata bool
	Counter      *Counter // may be nil
}

// Counter counts the requests to buckets, including repetitions.
type Counter struct {
	writes, reads, deletes, failed, bytesWritten, bytesRead atomic.Uint64
}

// Requests returns the counts, without Since.
func (c *Counter) Requests() api.ArchiveRequests {
	return api.ArchiveRequests{
		Writes: c.writes.Load(), Reads: c.reads.Load(), Deletes: c.deletes.Load(), Failed: c.failed.Load(),
		BytesWritten: c.bytesWritten.Load(), BytesRead: c.bytesRead.Load(),
	}
}

// Open returns the bucket at a location. It sends no request. The caller calls release when it no longer needs the bucket.
func Open(location api.ArchiveLocation, options Options) (b Bucket, release func(), err error) {
	at, err := parseLocation(location)
	if err != nil {
		return nil, nil, err
	}
	options.Counter = cmp.Or(options.Counter, new(Counter))
	if at.bucket == "" {
		return share{newDirectory(at.path, options.Counter), make(chan struct{}, callsMax)}, func() {}, nil
	}
	return openS3(at, options, stallMax)
}
