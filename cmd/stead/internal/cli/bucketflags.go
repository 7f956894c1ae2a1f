package cli

import (
	"cmp"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/bucket"
)

// ArchiveSecrets says where the archive's key and the bucket's credentials come from.
type ArchiveSecrets struct {
	KeyFile string
	Bucket  bucket.Options
}

// Add adds the flags to a set.
func (s *ArchiveSecrets) Add(flags *pflag.FlagSet) {
	flags.StringVar(&s.KeyFile, "archive-key-file", "", "`file` with the key that encrypts the archive, from stead archive keygen")
	flags.StringVar(&s.Bucket.CredentialsFile, "archive-credentials-file", "",
		"`file` with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY for the bucket, which can be replaced at any time; by default they come from the environment")
	flags.BoolVar(&s.Bucket.UsesMetadata, "archive-metadata-credentials", false,
		"ask the cloud's metadata service for the bucket's credentials: the role of the machine, task or pod")
}

// LocationFlags complete the URL of a bucket.
type LocationFlags struct {
	Endpoint, Region string
	IsKnown          bool // the cluster knows the URL's server, so the environment does not count: it may be set for other work
}

// AddLocationFlags adds --endpoint and --region, for commands that name a bucket.
func AddLocationFlags(flags *pflag.FlagSet) *LocationFlags {
	f := new(LocationFlags)
	flags.StringVar(&f.Endpoint, "endpoint", "", "`URL` of the S3 server; by default AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, or Amazon's")
	flags.StringVar(&f.Region, "region", "", "`name` of the bucket's region; by default AWS_REGION or AWS_DEFAULT_REGION")
	return f
}

// Location returns the location with a URL, or a usage error.
func (f *LocationFlags) Location(url string) (api.ArchiveLocation, error) {
	location := api.ArchiveLocation{URL: url, Endpoint: f.Endpoint, Region: f.Region}
	if strings.HasPrefix(url, "s3:") && !f.IsKnown {
		location.Endpoint = cmp.Or(f.Endpoint, os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"))
		location.Region = cmp.Or(f.Region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))
	}
	if err := bucket.CheckLocation(location); err != nil {
		return location, exit.AsUsage(err)
	}
	return location, nil
}

// BucketFlags are the flags of commands that read a bucket without a cluster.
type BucketFlags struct {
	*LocationFlags
	Secrets ArchiveSecrets
}

// AddBucketFlags adds the flags for a bucket's location, its credentials and the archive's key.
func AddBucketFlags(flags *pflag.FlagSet) *BucketFlags {
	f := &BucketFlags{LocationFlags: AddLocationFlags(flags)}
	f.Secrets.Add(flags)
	return f
}

// Open returns the bucket at a URL, and the archive's key. The caller calls release.
func (f *BucketFlags) Open(url string) (b bucket.Bucket, key archive.Key, release func(), err error) {
	location, err := f.Location(url)
	if err != nil {
		return nil, key, nil, err
	}
	if f.Secrets.KeyFile == "" {
		return nil, key, nil, exit.Usage("the archive is encrypted: name its key with --archive-key-file")
	}
	if err := f.Secrets.Bucket.CheckCredentials(); err != nil {
		return nil, key, nil, exit.AsUsage(err)
	}
	if key, err = archive.LoadKey(f.Secrets.KeyFile); err != nil {
		return nil, key, nil, err
	}
	b, release, err = bucket.Open(location, f.Secrets.Bucket)
	return b, key, release, err
}
