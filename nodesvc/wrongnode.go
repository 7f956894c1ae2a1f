package nodesvc

import (
	"net/http"

	"github.com/stead-io/stead/api"
)

// RefuseWrongNode responds with 421 to a request that is for another node: one that had this address before, possibly in
// another cluster. It reports whether it did. A request without the names of a node and a cluster is for any node.
//
// Guard and Internal call it, so only handlers around them need to.
func (n *Node) RefuseWrongNode(w http.ResponseWriter, r *http.Request) (refused bool) {
	return n.responder.refuseWrongNode(w, r)
}

func (s *responder) refuseWrongNode(w http.ResponseWriter, r *http.Request) (refused bool) {
	nodes, clusters := r.Header[api.HeaderNode], r.Header[api.HeaderCluster]
	if len(nodes) == 0 && len(clusters) == 0 {
		return false
	}
	cluster := s.cluster()
	if !namesOther(nodes, string(s.id)) && (cluster == "" || !namesOther(clusters, string(cluster))) {
		return false
	}
	header := w.Header()
	header.Set(api.HeaderNode, string(s.id))
	if cluster != "" {
		header.Set(api.HeaderCluster, string(cluster))
	}
	closeAfterResponse(w)
	s.refuse(w, r, api.NewProblem(api.CodeWrongNode, "this is node %s of cluster %s", s.id, cluster)) // the doctor compares this text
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
func (s *responder) cluster() api.ClusterID {
	if view := s.slots.view(); view != nil {
		return view.Table.Cluster
	}
	layout, _ := s.dir.storedLayout()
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
