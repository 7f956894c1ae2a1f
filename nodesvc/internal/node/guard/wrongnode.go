package guard

import (
	"net/http"

	"github.com/stead-io/stead/api"
)

// RefuseWrongNode responds with 421 to a request that is for another node: one that had this address before, possibly in
// another cluster. It reports whether it did. A request without the names of a node and a cluster is for any node.
//
// The guard and package nodeapi call it, so only handlers around them need to.
func (g *Guard) RefuseWrongNode(w http.ResponseWriter, r *http.Request) (refused bool) {
	return g.Responder.refuseWrongNode(w, r)
}

func (s *Responder) refuseWrongNode(w http.ResponseWriter, r *http.Request) (refused bool) {
	nodes, clusters := r.Header[api.HeaderNode], r.Header[api.HeaderCluster]
	if len(nodes) == 0 && len(clusters) == 0 {
		return false
	}
	cluster := s.cluster()
	if !namesOther(nodes, string(s.ID)) && (cluster == "" || !namesOther(clusters, string(cluster))) {
		return false
	}
	header := w.Header()
	header.Set(api.HeaderNode, string(s.ID))
	if cluster != "" {
		header.Set(api.HeaderCluster, string(cluster))
	}
	closeAfterResponse(w)
	s.Refuse(w, r, api.NewProblem(api.CodeWrongNode, "this is node %s of cluster %s", s.ID, cluster)) // the doctor compares this text
	return true
}

func namesOther(names []string, own string) bool {
	for _, name := range names {
		if name != own {
			return true
		}
	}
	return false
}

// cluster returns the cluster that the node belongs to, or "" while it does not know.
func (s *Responder) cluster() api.ClusterID {
	if view := s.Slots.View(); view != nil {
		return view.Table.Cluster
	}
	layout, _ := s.Dir.StoredLayout()
	return layout.Cluster
}

// closeAfterResponse keeps the client from using the connection for other requests: a new connection to the same address
// may lead to the node that the client means.
func closeAfterResponse(w http.ResponseWriter) {
	w.Header().Set("Connection", "close")
	for w != nil {
		switch writer := w.(type) {
		case interface{ GoAway() }: // stead-mux
			writer.GoAway()
			return
		case interface{ Unwrap() http.ResponseWriter }:
			w = writer.Unwrap()
		default:
			return
		}
	}
}
