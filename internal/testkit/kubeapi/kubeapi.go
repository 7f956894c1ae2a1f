// Package kubeapi is a Kubernetes API for tests. It has StatefulSets, of which only the number of replicas counts, Secrets and EndpointSlices.
package kubeapi

import (
	"crypto/tls"
	"encoding/json"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/pki"
)

// Namespace is the namespace of all objects.
const Namespace = "default"

// Server is the API. It responds over TLS.
type Server struct {
	Address string // host:port
	// Allow says whether a service account may send a request. A nil Allow allows everything.
	Allow func(account, verb, resource, name string) bool
	ca    []byte

	mu      sync.Mutex
	sets    map[string]int
	secrets map[string]map[string][]byte
	slices  map[string]any // by Service

	failsLists bool
}

// Start starts a server at an address, host:port, that runs until the test ends. allow may be nil.
func Start(t testing.TB, address string, allow func(account, verb, resource, name string) bool) *Server {
	t.Helper()
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{Address: listener.Addr().String(), Allow: allow, sets: make(map[string]int), secrets: make(map[string]map[string][]byte)}
	s.slices = make(map[string]any)
	server := &http.Server{Handler: s.routes(), TLSConfig: &tls.Config{Certificates: []tls.Certificate{s.certificate(t)}}}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.ServeTLS(listener, "", "") })
	t.Cleanup(func() {
		_ = server.Close()
		serving.Wait()
	})
	return s
}

func (s *Server) certificate(t testing.TB) tls.Certificate {
	t.Helper()
	dir, now := t.TempDir(), time.Now()
	if err := pki.Init(dir, "kubernetes", 2, now); err != nil {
		t.Fatal(err)
	}
	host, _, _ := net.SplitHostPort(s.Address)
	issued, err := pki.Issue(dir, dir, pki.Request{Role: transport.RoleMember, Name: "kubernetes", Hosts: []string{host}, Days: 1}, now)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := tls.LoadX509KeyPair(issued.Cert, issued.Key)
	if err == nil {
		s.ca, err = os.ReadFile(issued.CA)
	}
	if err != nil {
		t.Fatal(err)
	}
	return certificate
}

// AccountFiles returns the files that a pod with a service account finds.
func (s *Server) AccountFiles(account string) map[string][]byte {
	return map[string][]byte{"ca.crt": s.ca, "namespace": []byte(Namespace), "token": []byte(account)}
}

// WriteAccount writes these files to a directory.
func (s *Server) WriteAccount(t testing.TB, dir, account string) {
	t.Helper()
	for name, content := range s.AccountFiles(account) {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// Scale creates a StatefulSet, or sets its number of replicas.
func (s *Server) Scale(set string, replicas int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sets[set] = replicas
}

// SetEndpoints sets the EndpointSlices of a Service, as any list that has their form in JSON. Kubernetes' own types take 25 s to compile,
// so only tests/kubernetes uses them.
func (s *Server) SetEndpoints(service string, slices any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.slices[service] = slices
}

// FailLists sets whether lists of EndpointSlices fail with status 500.
func (s *Server) FailLists(fails bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failsLists = fails
}

// Secret returns the files in a Secret, nil if it does not exist.
func (s *Server) Secret(name string) map[string][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.secrets[name])
}

func (s *Server) routes() http.Handler {
	mux := http.NewServeMux()
	handle := func(method, path, verb, resource string, respond func(*http.Request) (int, any)) {
		mux.HandleFunc(method+" /"+strings.Replace(path, "/NS/", "/namespaces/"+Namespace+"/", 1), func(w http.ResponseWriter, r *http.Request) {
			account := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
			code, body := http.StatusForbidden, any(map[string]string{"message": account + " cannot " + verb + " " + resource})
			if s.Allow == nil || s.Allow(account, verb, resource, r.PathValue("name")) {
				s.mu.Lock()
				code, body = respond(r)
				s.mu.Unlock()
			}
			w.WriteHeader(code)
			_ = json.NewEncoder(w).Encode(body)
		})
	}
	handle("GET", "apis/apps/v1/NS/statefulsets/{name}", "get", "statefulsets", func(r *http.Request) (int, any) {
		replicas, found := s.sets[r.PathValue("name")]
		return status(found), map[string]any{"spec": map[string]int{"replicas": replicas}}
	})
	handle("GET", "apis/discovery.k8s.io/v1/NS/endpointslices", "list", "endpointslices", s.listEndpoints)
	handle("GET", "api/v1/NS/secrets/{name}", "get", "secrets", func(r *http.Request) (int, any) {
		files, found := s.secrets[r.PathValue("name")]
		return status(found), secret{Data: files}
	})
	handle("POST", "api/v1/NS/secrets", "create", "secrets", func(r *http.Request) (int, any) {
		var created secret
		if json.NewDecoder(r.Body).Decode(&created) != nil || created.Kind != "Secret" || created.Metadata.Name == "" {
			return http.StatusBadRequest, nil
		}
		if s.secrets[created.Metadata.Name] != nil {
			return http.StatusConflict, nil
		}
		s.secrets[created.Metadata.Name] = created.Data
		return http.StatusCreated, created
	})
	handle("PATCH", "api/v1/NS/secrets/{name}", "patch", "secrets", func(r *http.Request) (int, any) {
		var patch secret
		files, found := s.secrets[r.PathValue("name")]
		if json.NewDecoder(r.Body).Decode(&patch) != nil || r.Header.Get("Content-Type") != "application/merge-patch+json" {
			return http.StatusBadRequest, nil
		}
		if found {
			maps.Copy(files, patch.Data)
		}
		return status(found), secret{Data: files}
	})
	return mux
}

func (s *Server) listEndpoints(r *http.Request) (int, any) {
	service, isSelected := strings.CutPrefix(r.URL.Query().Get("labelSelector"), "kubernetes.io/service-name=")
	switch {
	case !isSelected:
		return http.StatusBadRequest, nil
	case s.failsLists:
		return http.StatusInternalServerError, map[string]string{"message": "etcdserver: request timed out"}
	}
	return http.StatusOK, map[string]any{"items": s.slices[service]}
}

func status(found bool) int {
	if found {
		return http.StatusOK
	}
	return http.StatusNotFound
}

type secret struct {
	Kind     string `json:"kind"`
	Metadata struct {
		Name string `json:"name"`
	} `json:"metadata"`
	Data map[string][]byte `json:"data"`
}
