package cli

import (
	"slices"
	"testing"
)

func TestRefuseURL(t *testing.T) {
	urls := []string{"s3://b/x", "S3://b", "s3:/b/x", "s3:b", "file:///tmp/x", "file:x.db", "git+ssh://h/x", " gs://b"}
	for _, text := range slices.Concat(urls, []string{"./s3://b", "/mnt/s3://b", "monday", "12:30/x", "backup-12:30", "-", ""}) {
		if isRefused := refuseURL(text) != nil; isRefused != slices.Contains(urls, text) {
			t.Errorf("%q: refused is %t", text, isRefused)
		}
	}
}
