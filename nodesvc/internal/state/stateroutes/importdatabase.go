package stateroutes

import (
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

// incomingDir is the subdirectory of the data directory for databases that are being received.
const incomingDir = "incoming"

// importDatabase replaces a database with the request's body. It replicates nothing before it has received and checked all of it.
func (s Databases) importDatabase(w http.ResponseWriter, r *http.Request) {
	key, file, err := findDatabase(r)
	if err != nil {
		s.Responder.Refuse(w, r, err)
		return
	}
	digest, err := s.receiveDatabase(r, key, file)
	if err != nil {
		s.Responder.Refuse(w, r, err)
		return
	}
	s.Responder.Logger.Info("a database was imported", "key", string(key), "file", file, "actor", api.Truncate(r.Header.Get(api.HeaderActor)))
	w.Header().Set(nodecall.HeaderDigest, digest.String())
	WriteJSON(w, struct{}{})
}

// checkImport responds with 204 if the key can have the database.
func (s Databases) checkImport(w http.ResponseWriter, r *http.Request) {
	key, file, err := findDatabase(r)
	if err == nil {
		err = s.Replicator.CheckImport(key, file)
	}
	if err != nil {
		s.Responder.Refuse(w, r, err)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// receiveDatabase returns the digest of what the replicas have afterwards.
func (s Databases) receiveDatabase(r *http.Request, key []byte, name string) (stored dbformat.Digest, err error) {
	sent, err := dbformat.ParseDigest(r.Header.Get(nodecall.HeaderDigest))
	if err != nil {
		return stored, api.NewProblem(api.CodeInvalid, "%s: %v", nodecall.HeaderDigest, err)
	}
	condition := r.Header.Get("If-None-Match")
	if condition != "" && condition != "*" {
		return stored, api.NewProblem(api.CodeInvalid, "If-None-Match can only be *")
	}
	file, content, err := s.receiveFile(r)
	if err != nil {
		return stored, err
	}
	defer file.Close()
	received, err := dbformat.DigestOf(content, nil)
	if err == nil && received != sent {
		err = api.NewProblem(api.CodeInvalid, "the database was damaged on its way: %s is %s, and %s was sent", nodecall.HeaderDigest, received, sent)
	}
	if err != nil {
		return stored, err
	}
	if r.URL.Query().Get("put_back") == "true" {
		return s.Replicator.PutBack(r.Context(), key, name, content, sent)
	}
	return s.Replicator.Import(r.Context(), key, name, content, sent, condition == "")
}

// receiveFile returns the database in a request's body. The caller closes the file.
func (s Databases) receiveFile(r *http.Request) (*os.File, *dbformat.WholeFile, error) {
	file, err := s.incomingFile()
	if err != nil {
		return nil, nil, api.NewProblem(api.CodeStorageFailed, "%v", err)
	}
	if err := receive(file, r); err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	content, err := dbformat.NewWholeFile(file)
	if err != nil {
		return nil, nil, errors.Join(api.NewProblem(api.CodeInvalid, "%v", err), file.Close())
	}
	return file, content, nil
}

// incomingFile returns a new file that vanishes when it is closed.
func (s Databases) incomingFile() (*os.File, error) {
	dir := filepath.Join(s.DataDir, incomingDir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	file, err := os.CreateTemp(dir, "*.db")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// receive writes a request's body to a file.
func receive(file *os.File, r *http.Request) error {
	in := &markedReader{Reader: r.Body}
	_, err := io.Copy(file, in)
	switch {
	case in.err != nil:
		return api.NewProblem(api.CodeInvalid, "cannot receive the database: %v", in.err)
	case err != nil:
		return api.NewProblem(api.CodeStorageFailed, "cannot keep the received database: %v", err)
	default:
		return nil
	}
}

// markedReader remembers the error of a reader.
type markedReader struct {
	io.Reader
	err error
}

// Read reads from the reader.
func (m *markedReader) Read(part []byte) (int, error) {
	n, err := m.Reader.Read(part)
	if err != nil && !errors.Is(err, io.EOF) {
		m.err = err
	}
	return n, err
}
