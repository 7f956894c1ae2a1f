package sidecar

import (
	"net/http"

	"github.com/stead-io/stead/internal/keysql"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/keyquery"
)

// openQueries prepares to run operators' SQL statements, if keys can have databases. The node is open.
func (s *Sidecar) openQueries() {
	databases := keyquery.Databases{Store: s.state}
	if s.config.SQLite != "" {
		pattern, _ := dbpath.ParsePattern(s.config.SQLite) // Validate has checked it
		databases.Pattern = &pattern
	} else if s.config.PerKey == nil {
		return
	}
	s.queries = keyquery.NewServer(s.node, databases, s.logger)
}

// queryRoute adds the path for these statements to those of the node.
func (s *Sidecar) queryRoute(node http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST "+keysql.Path, s.node.API.KeyHandler(s.queries.Serve))
	mux.Handle("/", node)
	return mux
}
