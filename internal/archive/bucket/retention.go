package bucket

import (
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/stead-io/stead/api"
)

// softDeletes is what remains in Google's buckets. Their S3 API does not show whether it was turned off.
const softDeletes = "Google's buckets keep deleted objects for 7 days unless soft delete is off, and Stead cannot see that setting"

// Remains says why a bucket may keep objects that are deleted. It is empty only if the bucket is known to keep none.
func Remains(ctx context.Context, b Bucket) string {
	server, isS3 := b.(*s3)
	if !isS3 || server.isAt(".r2.cloudflarestorage.com") { // R2 has no versions, and most of its tokens may not ask
		return ""
	}
	versioning, err := server.client.GetBucketVersioning(ctx, server.bucket)
	switch {
	case versioning.Enabled():
		return api.ArchiveKeepsVersions
	case server.isGoogle():
		return softDeletes
	case versioning.Suspended(): // what was written before stays
		return api.ArchiveKeepsVersions
	case err == nil || minio.ToErrorResponse(err).StatusCode == http.StatusNotImplemented:
		return ""
	}
	return fmt.Sprintf("it is not known whether the bucket keeps versions of deleted objects: %v", server.explain(asking, "", err))
}

func (s *s3) isAt(domain string) bool {
	return s.endpoint != nil && strings.HasSuffix("."+s.endpoint.Hostname(), domain)
}

func (s *s3) isGoogle() bool { return s.isAt(".googleapis.com") || s.transport.isGoogle.Load() }

// Expiry returns when and why a bucket will delete objects, as its responses have said. It is empty if they have not.
func Expiry(b Bucket) string {
	if server, isS3 := b.(*s3); isS3 {
		return server.transport.expiry.String()
	}
	return ""
}

// Lifecycle names a rule that deletes the objects in a directory, or moves them to cold storage. Unless the credentials may read the
// bucket's rules, it is Expiry.
func Lifecycle(ctx context.Context, b Bucket, dir string) string {
	server, isS3 := b.(*s3)
	if expiry := Expiry(b); !isS3 || expiry != "" {
		return expiry
	}
	var body []byte
	var steps struct { // minio-go keeps only the last transition of a rule
		Rule []struct {
			Classes []string `xml:"Transition>StorageClass"`
		}
	}
	rules, err := server.client.GetBucketLifecycle(context.WithValue(ctx, bodyKey{}, &body), server.bucket)
	if err != nil || xml.Unmarshal(body, &steps) != nil || len(steps.Rule) != len(rules.Rules) {
		return ""
	}
	for i, rule := range rules.Rules {
		filter := rule.RuleFilter
		prefix, own := cmp.Or(rule.Prefix, filter.Prefix, filter.And.Prefix), server.path+dir
		applies := strings.HasPrefix(own, prefix) || dir != "" && strings.HasPrefix(prefix, own)
		removes := !rule.Expiration.IsDaysNull() || !rule.Expiration.IsDateNull() || slices.ContainsFunc(steps.Rule[i].Classes, isCold)
		if rule.Status == "Enabled" && applies && removes && filter.Tag.IsEmpty() && len(filter.And.Tags) == 0 {
			return fmt.Sprintf("rule %.100q", rule.ID)
		}
	}
	return ""
}

// isCold reports whether the objects of a storage class cannot be read at once.
func isCold(class string) bool { return class == "GLACIER" || class == "DEEP_ARCHIVE" }

// noteObject keeps what the response for an object says about the bucket.
func (t *transport) noteObject(request *http.Request, header http.Header, body []byte) {
	if header.Get("X-Goog-Generation") != "" {
		t.isGoogle.Store(true)
	}
	switch {
	case request.URL.RawQuery != "": // such a request is for a listing or a setting
	case request.Method == http.MethodPut:
		t.expiry.note(request.Method, request.URL.Path, request.ContentLength, header)
	case request.Method == http.MethodGet:
		t.expiry.note(request.Method, request.URL.Path, sizeOfRead(header, body), header)
	}
}
