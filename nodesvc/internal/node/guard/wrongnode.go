package guard

import (
	"net/http"

	"github.com/stead-io/stead/api"
)

// refuseWrongNode responds with 421 to a request that is for another node: one that had this address before, possibly in
// another cluster. It reports whether it did. A request without the names of a node and a cluster is for any node.
// If a page may have sent the request, the response lacks the cluster's id.
func (s *Responder) refuseWrongNode(w http.ResponseWriter, r *http.Request, mayBePage bool) (refused bool) {
	nodes, clusters := r.Header[api.HeaderNode], r.Header[api.HeaderCluster]
	if len(nodes) == 0 && len(clusters) == 0 {
		return false
	}
	if !namesOther(nodes, string(s.ID)) && !s.isOtherCluster(clusters) {
		return false
	}
	var cluster api.ClusterID
	if !mayBePage {
		cluster = s.cluster()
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

// isOtherCluster is false while the node does not know its cluster. It serves no key until then.
func (s *Responder) isOtherCluster(names []string) bool {
	cluster := s.cluster()
	return cluster != "" && namesOther(names, string(cluster))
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
