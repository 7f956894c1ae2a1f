package cli

import (
	"testing"

	"github.com/stead-io/stead/api"
)

func TestLocationFromEnvironment(t *testing.T) {
	t.Setenv("AWS_ENDPOINT_URL_S3", "")
	t.Setenv("AWS_ENDPOINT_URL", "https://s3.example.com")
	t.Setenv("AWS_REGION", "here")
	f := func(flags LocationFlags, want api.ArchiveLocation) {
		t.Helper()
		if got, err := flags.Location(want.URL); err != nil || got != want {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
	}
	f(LocationFlags{}, api.ArchiveLocation{URL: "file:///a"})
	f(LocationFlags{}, api.ArchiveLocation{URL: "s3://bucket", Endpoint: "https://s3.example.com", Region: "here"})
	f(LocationFlags{Endpoint: "http://other", Region: "there"}, api.ArchiveLocation{URL: "s3://bucket", Endpoint: "http://other", Region: "there"})
	f(LocationFlags{IsKnown: true}, api.ArchiveLocation{URL: "s3://bucket"})
}
