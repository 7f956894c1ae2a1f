// Package console has the pages of the console: HTML, CSS and JavaScript in ui/, which are compiled into the binary.
//
// It only serves these files. They contain no data; in the browser they get it from the control API, with the permissions of
// the person who looks. The pages use no other server, and the Content-Security-Policy forbids it.
package console

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
)

// Path is the path at which servers serve the pages. The pages expect the control API at ../v1/ and ../services/.
const Path = "/ui/"

//go:embed ui
var embedded embed.FS

// mediaTypes are the media types by file name extension. The tables of the operating system may lack some, or have wrong ones.
var mediaTypes = map[string]string{
	".css":         "text/css; charset=utf-8",
	".html":        "text/html; charset=utf-8",
	".js":          "text/javascript; charset=utf-8",
	".json":        "application/json",
	".png":         "image/png",
	".svg":         "image/svg+xml",
	".txt":         "text/plain; charset=utf-8",
	".webmanifest": "application/manifest+json",
	".woff2":       "font/woff2",
}

// policy is the Content-Security-Policy. Trusted types make a page fail that would interpret text as HTML.
var policy = strings.Join([]string{
	"default-src 'none'",
	"script-src 'self'", "style-src 'self'", "img-src 'self' data:", "font-src 'self'", "connect-src 'self'", "manifest-src 'self'",
	"base-uri 'none'", "form-action 'none'", "frame-ancestors 'none'",
	"require-trusted-types-for 'script'", "trusted-types 'none'",
}, "; ")

// file is one file of the pages.
type file struct {
	content   []byte
	mediaType string
	etag      string
}

// Handler returns a handler for Path and everything below it.
func Handler() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serve(loadFiles(), w, r) })
}

// loadFiles returns the files by path. The handlers of all services share them.
var loadFiles = sync.OnceValue(func() map[string]file {
	files := make(map[string]file)
	_ = fs.WalkDir(embedded, "ui", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := embedded.ReadFile(name)
		digest := sha256.Sum256(content)
		files["/"+name] = file{content, mediaTypes[path.Ext(name)], `"` + hex.EncodeToString(digest[:8]) + `"`}
		return err // never: embedded files can be read
	})
	files[Path] = files[Path+"index.html"]
	return files
})

func serve(files map[string]file, w http.ResponseWriter, r *http.Request) {
	found, exists := files[r.URL.Path]
	switch {
	case !exists:
		api.NewProblem(api.CodeNotFound, "the console has no file %s", api.Truncate(r.URL.Path)).WriteTo(w)
		return
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", "GET, HEAD")
		api.NewProblem(api.CodeMethodNotAllowed, "%s allows GET", api.Truncate(r.URL.Path)).WriteTo(w)
		return
	}
	header := w.Header()
	header.Set("Content-Type", found.mediaType)
	header.Set("ETag", found.etag)
	header.Set("Cache-Control", "no-cache") // browsers ask whether their copy is current
	header.Set("Content-Security-Policy", policy)
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Referrer-Policy", "no-referrer")
	header.Set("Cross-Origin-Opener-Policy", "same-origin")
	header.Set("Cross-Origin-Resource-Policy", "same-origin")
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(found.content))
}
