package bucket

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"golang.org/x/sync/errgroup"
)

const (
	// attemptsMax is how often a request is sent. minio-go waits up to a second in between.
	attemptsMax = 4
	// deleteMax is how many objects one request can delete.
	deleteMax = 1000
	// idleMax is how many unused connections are kept. A restore reads many objects at once.
	idleMax = 64
)

// s3 is a Bucket on a server with the API of Amazon S3.
type s3 struct {
	place
	client    *minio.Core
	transport *transport
}

func openS3(at place, options Options, stallMax time.Duration) (Bucket, func(), error) {
	credentials, err := options.credentials()
	if err != nil {
		return nil, nil, err
	}
	endpoint := cmp.Or(at.endpoint, &url.URL{Scheme: "https", Host: "s3.amazonaws.com"})
	if !s3utils.IsAmazonEndpoint(*endpoint) { // Amazon is asked once, if neither the location nor the endpoint has a region
		at.region = cmp.Or(at.region, "us-east-1")
	}
	isSecure := endpoint.Scheme == "https"
	connections, err := minio.DefaultTransport(isSecure)
	if err != nil {
		return nil, nil, err
	}
	connections.MaxIdleConnsPerHost = idleMax
	via := &transport{next: connections, counter: options.Counter, stallMax: stallMax}
	client, err := minio.NewCore(endpoint.Host, &minio.Options{
		Creds: credentials, Secure: isSecure, Region: at.region, MaxRetries: attemptsMax, Transport: via,
	})
	if err != nil {
		return nil, nil, fmt.Errorf("cannot use the endpoint %s: %w", endpoint, err)
	}
	return &s3{at, client, via}, connections.CloseIdleConnections, nil
}

// Put sends one request with a plain body. The server checks it against Content-MD5, which the signature covers.
func (s *s3) Put(ctx context.Context, name string, data []byte) error {
	if !isName(name) {
		return s.explain(writing, name, errInvalidName)
	}
	sum := md5.Sum(data)
	_, err := s.client.PutObject(ctx, s.bucket, s.path+name, bytes.NewReader(data), int64(len(data)),
		base64.StdEncoding.EncodeToString(sum[:]), "", minio.PutObjectOptions{DisableContentSha256: true})
	return s.explain(writing, name, err)
}

func (s *s3) Get(ctx context.Context, name string) ([]byte, error) {
	data, part, err := s.get(ctx, name, minio.GetObjectOptions{})
	if err == nil && part != "" {
		return nil, s.explain(reading, name, errors.New("the server has sent only a part"))
	}
	return data, s.explain(reading, name, err)
}

func (s *s3) GetRange(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	var options minio.GetObjectOptions
	if offset >= 0 && length > 0 { // HTTP has no empty range
		options.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, offset+length-1))
	}
	data, part, err := s.get(ctx, name, options)
	if err == nil {
		data, err = cutRange(data, part, offset, length)
	}
	return data, s.explain(reading, name, err)
}

// get returns the body and the Content-Range of a response.
func (s *s3) get(ctx context.Context, name string, options minio.GetObjectOptions) (data []byte, part string, err error) {
	if !isName(name) {
		return nil, "", errInvalidName
	}
	body, _, header, err := s.client.GetObject(ctx, s.bucket, s.path+name, options)
	if err != nil {
		return nil, "", err
	}
	return body.(wholeBody).data, header.Get("Content-Range"), nil
}

// cutRange returns a range of an object from a response. Without a Content-Range, the server has sent the whole object.
func cutRange(data []byte, part string, offset, length int64) ([]byte, error) {
	first, size := int64(0), int64(len(data))
	if part != "" {
		var last int64
		_, err := fmt.Sscanf(part, "bytes %d-%d/%d", &first, &last, &size)
		if err != nil || first > offset || last-first+1 != int64(len(data)) || last+1 < min(offset+length, size) {
			return nil, fmt.Errorf("the server has sent %d bytes as %.60q, for %d bytes at %d", len(data), part, length, offset)
		}
	}
	if !isWithin(offset, length, size) {
		return nil, ErrShort
	}
	return data[offset-first:][:length], nil
}

func (s *s3) List(ctx context.Context, dir string) ([]Object, error) {
	found, err := s.list(ctx, dir, true)
	return slices.DeleteFunc(found, func(o Object) bool { return !isName(o.Name) }), err // web consoles make objects for directories
}

func (s *s3) Dirs(ctx context.Context) (dirs []string, _ error) {
	found, err := s.list(ctx, "", false)
	for _, object := range found {
		if dir, isDir := strings.CutSuffix(object.Name, "/"); isDir && isName(dir) {
			dirs = append(dirs, dir)
		}
	}
	slices.Sort(dirs)
	return dirs, err
}

// list reads all pages of a listing. Not all servers sort them.
func (s *s3) list(ctx context.Context, dir string, isRecursive bool) (found []Object, _ error) {
	options := minio.ListObjectsOptions{Prefix: s.path + dir, Recursive: isRecursive, FetchOwner: new(false)}
	seen := make(map[string]int)
	for info := range s.client.ListObjectsIter(ctx, s.bucket, options) {
		name := strings.TrimPrefix(info.Key, s.path)
		switch seen[name]++; {
		case info.Err != nil:
			return nil, s.explain(listing, dir, info.Err)
		case !strings.HasPrefix(info.Key, options.Prefix):
			return nil, s.explain(listing, dir, fmt.Errorf("the server has listed %.200q, which is elsewhere", info.Key))
		case seen[name] > attemptsMax:
			return nil, s.explain(listing, dir, errors.New("the server sends the same page again and again"))
		case seen[name] == 1:
			found = append(found, Object{Name: name, Size: info.Size, Modified: info.LastModified, IsCold: isCold(info.StorageClass)})
		}
	}
	if err := ctx.Err(); err != nil { // minio-go then ends the listing without an error
		return nil, s.explain(listing, dir, err)
	}
	slices.SortFunc(found, func(a, b Object) int { return strings.Compare(a.Name, b.Name) })
	return found, nil
}

func (s *s3) Delete(ctx context.Context, names ...string) error {
	if at := slices.IndexFunc(names, func(name string) bool { return !isName(name) }); at >= 0 {
		return s.explain(deleting, names[at], errInvalidName)
	}
	for batch := range slices.Chunk(names, deleteMax) {
		if err := s.deleteBatch(ctx, batch); err != nil {
			return err
		}
	}
	return nil
}

// deleteBatch succeeds only if the server confirms each name. minio-go drops some errors of single objects.
func (s *s3) deleteBatch(ctx context.Context, names []string) error {
	if s.isGoogle() { // minio-go would send one request after another, and confirm no object that is missing
		return s.deleteEach(ctx, names)
	}
	objects := make([]minio.ObjectInfo, len(names))
	for i, name := range names {
		objects[i].Key = s.path + name
	}
	results, err := s.client.RemoveObjectsWithIter(ctx, s.bucket, slices.Values(objects), minio.RemoveObjectsOptions{})
	if err != nil {
		return s.explain(deleting, names[0], err)
	}
	gone := make(map[string]bool)
	for result := range results {
		name := strings.TrimPrefix(result.ObjectName, s.path)
		if minio.ToErrorResponse(result.Err).StatusCode == http.StatusNotImplemented || minio.ToErrorResponse(result.Err).Code == minio.NotImplemented {
			return s.deleteEach(ctx, names)
		} else if result.Err != nil && minio.ToErrorResponse(result.Err).Code != minio.NoSuchKey {
			return s.explain(deleting, cmp.Or(name, names[0]), result.Err)
		}
		gone[name] = true
	}
	if at := slices.IndexFunc(names, func(name string) bool { return !gone[name] }); at >= 0 {
		return s.explain(deleting, names[at], cmp.Or(ctx.Err(), errors.New("the server has not confirmed it")))
	}
	return nil
}

// deleteEach is for servers that cannot delete several objects with one request.
func (s *s3) deleteEach(ctx context.Context, names []string) error {
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(idleMax / 2)
	for _, name := range names {
		all.Go(func() error {
			err := s.client.RemoveObject(ctx, s.bucket, s.path+name, minio.RemoveObjectOptions{})
			if response := minio.ToErrorResponse(err); response.Code == minio.NoSuchKey && response.XMLName.Local != "" {
				return nil
			}
			return s.explain(deleting, name, err)
		})
	}
	return all.Wait()
}
