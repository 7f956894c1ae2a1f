package bucket

import (
	"time"

	"github.com/stead-io/stead/api"
)

// OpenImpatient is Open for S3 with another stallMax.
func OpenImpatient(location api.ArchiveLocation, options Options, stallMax time.Duration) (Bucket, func(), error) {
	at, err := parseLocation(location)
	if err != nil {
		return nil, nil, err
	}
	return openS3(at, options, stallMax)
}
