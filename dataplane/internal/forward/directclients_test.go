package forward

import (
	"testing"

	"github.com/stead-io/stead/api"
)

func TestDirectCurl(t *testing.T) {
	client := directClient{choice: []byte(api.DirectYes), agent: []byte("curl/7.88.1")}
	if client.awaitsUpload(true, true) || !client.awaitsUpload(true, false) {
		t.Error("curl can follow a redirected upload over HTTP/1.1, and not over HTTP/2")
	}
}
