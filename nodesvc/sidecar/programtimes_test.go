//go:build linux

package sidecar

import (
	"archive/tar"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// storedTime returns the time that the replicas have of a file.
func (p perKey) storedTime(key, name string) time.Time {
	p.t.Helper()
	archive := tar.NewReader(strings.NewReader(p.want(p.operate("GET", KeyFilesPath, key, ""), http.StatusOK, "")))
	for {
		header, err := archive.Next()
		if err != nil {
			p.t.Fatal(err)
		}
		if header.Name == name {
			return header.ModTime
		}
	}
}

// TestReadThatRenewsTime is no write. An unsafe request waits for that time.
func TestReadThatRenewsTime(t *testing.T) {
	p := openPerKey(t, nil, "acme")
	p.succeed("acme", "/write/session", "user|ann")
	written := p.storedTime("acme", "session")
	got, err := try(http.MethodGet, p.sidecar.Addr(), "/touch/session", nil, api.HeaderKey+": acme")
	if err != nil {
		t.Fatal(err)
	}
	p.want(got, http.StatusOK, "")
	if !p.storedTime("acme", "session").Equal(written) {
		t.Error("a read has replicated the time")
	}
	p.succeed("acme", "/read/session", "")
	if !p.storedTime("acme", "session").After(written) {
		t.Error("the replicas lack the time after an unsafe request")
	}
}
