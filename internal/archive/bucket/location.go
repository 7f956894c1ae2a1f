package bucket

import (
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/stead-io/stead/api"
)

// urlSizeMax bounds a URL and an endpoint, in bytes. S3 allows 1,024 for the path and the name of an object together.
const urlSizeMax = 800

var regionForm = regexp.MustCompile(`^[A-Za-z0-9_.-]{0,64}$`)

// place is a parsed api.ArchiveLocation.
type place struct {
	bucket   string   // empty for a directory
	path     string   // of the directory; or in the bucket, where it is empty or ends with a slash
	endpoint *url.URL // nil: Amazon's
	region   string
}

// CheckLocation returns an error if a location is malformed. It touches neither disk nor network. The error does not repeat a URL, which
// may have a password.
func CheckLocation(location api.ArchiveLocation) error {
	_, err := parseLocation(location)
	return err
}

func parseLocation(location api.ArchiveLocation) (place, error) {
	text := location.URL
	scheme, rest, _ := strings.Cut(text, "://")
	switch {
	case len(text) > urlSizeMax || len(location.Endpoint) > urlSizeMax:
		return place{}, fmt.Errorf("the archive's URL and endpoint can have at most %d bytes each", urlSizeMax)
	case !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl) || text != strings.TrimSpace(text):
		return place{}, errors.New("the archive's URL has a control character, invalid UTF-8, or a space at one end")
	case scheme == "http" || scheme == "https":
		return place{}, errors.New("the archive's URL is s3://BUCKET/PATH; name the server with --endpoint")
	case scheme != "s3" && scheme != "file":
		return place{}, errors.New("the archive's URL is s3://BUCKET/PATH, or file:///PATH for a directory that all nodes share")
	case strings.ContainsAny(rest, "?#"):
		return place{}, errors.New("the archive's URL cannot have ? or #; name the server with --endpoint and --region")
	case scheme == "s3":
		return parseS3(rest, location)
	case location.Endpoint != "" || location.Region != "":
		return place{}, errors.New("a directory has neither endpoint nor region")
	}
	return parseDirectory(rest)
}

// parseDirectory reads what follows file://, with percent escapes (RFC 8089).
func parseDirectory(text string) (place, error) {
	path, err := url.PathUnescape(strings.TrimPrefix(text, "localhost"))
	switch {
	case err != nil || strings.ContainsFunc(path, unicode.IsControl):
		return place{}, errors.New("the archive's URL has an invalid escape; write % as %25")
	case !strings.HasPrefix(path, "/"):
		return place{}, errors.New("the URL of a directory has three slashes and an absolute path, such as file:///shared/archive")
	}
	return place{path: filepath.Clean(path)}, nil
}

// parseS3 reads what follows s3://. The path has no escapes, as in Amazon's tools.
func parseS3(text string, location api.ArchiveLocation) (at place, err error) {
	at.region = location.Region
	at.bucket, at.path, _ = strings.Cut(strings.TrimRight(text, "/"), "/")
	if strings.ContainsAny(at.bucket, "@:") {
		return place{}, errors.New("the archive's URL can have neither credentials nor a port; " +
			"give nodes --archive-credentials-file, and name the server with --endpoint")
	}
	if err := s3utils.CheckValidBucketName(at.bucket); err != nil {
		return place{}, fmt.Errorf("the archive's URL has no valid bucket: %s", strings.ToLower(err.Error()))
	}
	if at.path != "" {
		if !isName(at.path) {
			return place{}, errors.New("the path in the archive's URL has two slashes in a row, or a part that is . or .. alone")
		}
		at.path += "/"
	}
	if !regionForm.MatchString(at.region) {
		return place{}, errors.New("the region is no name such as eu-central-1")
	}
	if location.Endpoint != "" {
		at.endpoint, err = parseEndpoint(location.Endpoint)
	}
	return at, err
}

func parseEndpoint(text string) (*url.URL, error) {
	endpoint, err := url.Parse(text)
	switch {
	case err != nil || endpoint.Scheme != "http" && endpoint.Scheme != "https" || endpoint.Hostname() == "":
		return nil, errors.New("the endpoint is a URL with https:// or http://, such as https://s3.example.com:9000")
	case endpoint.User != nil:
		return nil, errors.New("the endpoint cannot have credentials; give nodes --archive-credentials-file")
	case strings.Trim(endpoint.Path, "/") != "" || endpoint.RawQuery != "" || endpoint.Fragment != "":
		return nil, errors.New("the endpoint names only the server; bucket and path belong in the archive's URL")
	}
	return endpoint, nil
}

// isName reports whether a name stays below the directory to which it is relative, and has only one spelling.
func isName(name string) bool {
	for part := range strings.SplitSeq(name, "/") {
		if part == "" || part == "." || part == ".." {
			return false
		}
	}
	return true
}
