package bucket

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7"
)

var errInvalidName = errors.New("it is no name of an object")

// operation is what a request does, and the permissions that it needs.
type operation struct{ verb, needs string }

var (
	writing  = operation{"write", "s3:PutObject"}
	reading  = operation{"read", "s3:GetObject and s3:ListBucket"} // without the second, S3 responds with 403 for a missing object
	listing  = operation{"list", "s3:ListBucket"}
	asking   = operation{"ask about", "s3:GetBucketVersioning"}
	deleting = operation{"delete", "s3:DeleteObject"}
)

// explain returns the error of a call, or nil.
func (s *s3) explain(o operation, name string, err error) error {
	if err == nil {
		return nil
	}
	if response, isResponse := errors.AsType[minio.ErrorResponse](err); isResponse {
		err = s.explainResponse(o, response)
	} else {
		err = explainFailure(err)
	}
	return fmt.Errorf("cannot %s s3://%s/%s%s: %w", o.verb, s.bucket, s.path, name, err)
}

// explainFailure says why a request has got no response.
func explainFailure(err error) error {
	if failed, isURL := errors.AsType[*url.Error](err); isURL {
		err = failed.Err
	}
	if _, isUnknown := errors.AsType[x509.UnknownAuthorityError](err); isUnknown {
		return fmt.Errorf("%w; for a private CA, set SSL_CERT_FILE to a readable file with its certificate", err)
	}
	if errors.Is(err, fs.ErrNotExist) { // a missing file, such as the token of a pod's role, is not a missing object
		return errors.New(err.Error())
	}
	return err
}

// explainResponse says what an error of the server means for the operator.
func (s *s3) explainResponse(o operation, r minio.ErrorResponse) error {
	isFromS3 := r.XMLName.Local != "" // otherwise minio-go has guessed the code from the status
	switch {
	case r.StatusCode == http.StatusNotFound && !isFromS3:
		return errors.New("the server responds with 404, but not as S3 does; check the endpoint")
	case r.Code == minio.NoSuchKey && o == reading && r.StatusCode == http.StatusNotFound:
		return fs.ErrNotExist
	case r.Code == minio.NoSuchBucket:
		return fmt.Errorf("the bucket %s does not exist (NoSuchBucket); create it, or check the endpoint", s.bucket)
	case r.StatusCode == http.StatusRequestedRangeNotSatisfiable:
		return ErrShort
	case r.Region != "" && s.region != "" && r.Region != s.region && (r.StatusCode/100 == 3 || r.StatusCode == http.StatusBadRequest):
		return fmt.Errorf("the bucket is in region %.64q, not %q; name it with --region", r.Region, s.region)
	case r.Code == "RequestTimeTooSkewed":
		return errors.New("this machine's clock is too far from the server's (RequestTimeTooSkewed)")
	case r.Code == "InvalidObjectState":
		return errors.New("the object is in cold storage (InvalidObjectState); restore it, and remove the bucket's lifecycle rule")
	}
	switch r.Code {
	case "RetentionPolicyNotMet", "ObjectUnderActiveHold", "ObjectLockedByBucketPolicy":
		return fmt.Errorf("a lock or retention policy of the bucket protects the object (%s); Stead must be able to delete", r.Code)
	case "InvalidAccessKeyId", "SignatureDoesNotMatch", "ExpiredToken", "InvalidToken", "TokenRefreshRequired":
		return fmt.Errorf("%w: the server refuses the credentials (%s)", fs.ErrPermission, r.Code)
	}
	said := fmt.Sprintf("%.64q, %.200q", r.Code, strings.TrimSpace(r.Message))
	if r.StatusCode == http.StatusForbidden || r.StatusCode == http.StatusUnauthorized || r.Code == minio.AccessDenied {
		return fmt.Errorf("%w: the credentials need %s (the server says %s)", fs.ErrPermission, o.needs, said)
	}
	return fmt.Errorf("the server says %s", said)
}
