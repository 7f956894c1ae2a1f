package main

import (
	"cmp"
	"os"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/bucket"
	"github.com/stead-io/stead/nodesvc"
)

// archiveHoldMin is the least --archive-hold. A smaller one is probably a size without its unit.
const archiveHoldMin = 1 << 10

// addArchiveSecretFlags adds the flags for the archive's key and the bucket's credentials.
func addArchiveSecretFlags(flags *pflag.FlagSet, config *nodesvc.ArchiveConfig) {
	flags.StringVar(&config.KeyFile, "archive-key-file", "", "`file` with the key that encrypts the archive, from stead archive keygen")
	flags.StringVar(&config.CredentialsFile, "archive-credentials-file", "",
		"`file` with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY for the bucket, which can be replaced at any time; by default they come from the environment")
	flags.BoolVar(&config.UsesMetadata, "archive-metadata-credentials", false,
		"ask the cloud's metadata service for the bucket's credentials: the role of the machine, task or pod")
}

func bucketOptions(config nodesvc.ArchiveConfig) bucket.Options {
	return bucket.Options{CredentialsFile: config.CredentialsFile, UsesMetadata: config.UsesMetadata}
}

// nodeArchiveFlags are the flags with which a node takes part in the archive.
type nodeArchiveFlags struct {
	config nodesvc.ArchiveConfig
	hold   string
}

func (f *nodeArchiveFlags) add(flags *pflag.FlagSet) {
	addArchiveSecretFlags(flags, &f.config)
	flags.StringVar(&f.hold, "archive-hold", formatSize(nodesvc.ArchiveHoldDefault),
		"`size` of the changes that the node keeps while the bucket lacks them; beyond that, the archive gets a gap")
}

// read returns the configuration in the flags, after a check of the files.
func (f *nodeArchiveFlags) read() (config nodesvc.ArchiveConfig, err error) {
	config = f.config
	if config.Hold, err = humanize.ParseBytes(f.hold); err != nil || config.Hold < archiveHoldMin || config.Hold > 1<<60 {
		return config, usage("--archive-hold %q is no size such as 4GiB, of at least 1KiB", f.hold)
	}
	if config.KeyFile == "" && (config.CredentialsFile != "" || config.UsesMetadata) {
		return config, usage("credentials for the archive's bucket need --archive-key-file")
	}
	if err := bucketOptions(config).CheckCredentials(); err != nil {
		return config, usageError{err}
	}
	return config, nil
}

// locationFlags complete the URL of a bucket.
type locationFlags struct {
	endpoint, region string
	isKnown          bool // the cluster knows the URL's server, so the environment does not count: it may be set for other work
}

// addLocationFlags adds --endpoint and --region, for commands that name a bucket.
func addLocationFlags(flags *pflag.FlagSet) *locationFlags {
	f := new(locationFlags)
	flags.StringVar(&f.endpoint, "endpoint", "", "`URL` of the S3 server; by default AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, or Amazon's")
	flags.StringVar(&f.region, "region", "", "`name` of the bucket's region; by default AWS_REGION or AWS_DEFAULT_REGION")
	return f
}

// location returns the location with a URL, or a usage error.
func (f *locationFlags) location(url string) (api.ArchiveLocation, error) {
	location := api.ArchiveLocation{URL: url, Endpoint: f.endpoint, Region: f.region}
	if strings.HasPrefix(url, "s3:") && !f.isKnown {
		location.Endpoint = cmp.Or(f.endpoint, os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"))
		location.Region = cmp.Or(f.region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))
	}
	if err := bucket.CheckLocation(location); err != nil {
		return location, usageError{err}
	}
	return location, nil
}

// bucketFlags are the flags of commands that read a bucket without a cluster.
type bucketFlags struct {
	*locationFlags
	secrets nodesvc.ArchiveConfig
}

func addBucketFlags(flags *pflag.FlagSet) *bucketFlags {
	f := &bucketFlags{locationFlags: addLocationFlags(flags)}
	addArchiveSecretFlags(flags, &f.secrets)
	return f
}

// open returns the bucket at a URL, and the archive's key. The caller calls release.
func (f *bucketFlags) open(url string) (b bucket.Bucket, key archive.Key, release func(), err error) {
	location, err := f.location(url)
	if err != nil {
		return nil, key, nil, err
	}
	if f.secrets.KeyFile == "" {
		return nil, key, nil, usage("the archive is encrypted: name its key with --archive-key-file")
	}
	options := bucketOptions(f.secrets)
	if err := options.CheckCredentials(); err != nil {
		return nil, key, nil, usageError{err}
	}
	if key, err = archive.LoadKey(f.secrets.KeyFile); err != nil {
		return nil, key, nil, err
	}
	b, release, err = bucket.Open(location, options)
	return b, key, release, err
}
