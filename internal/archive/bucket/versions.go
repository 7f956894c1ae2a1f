package bucket

import "context"

// KeepsVersions reports whether a bucket keeps objects that are deleted. It returns an error if the bucket does not say.
func KeepsVersions(ctx context.Context, b Bucket) (bool, error) {
	server, isS3 := b.(*s3)
	if !isS3 {
		return false, nil
	}
	versioning, err := server.client.GetBucketVersioning(ctx, server.bucket)
	return versioning.Enabled() || versioning.Suspended(), err // what was written before a suspension stays
}
