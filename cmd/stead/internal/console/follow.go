package console

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
)

const (
	membersPath    = "/v1/members"
	followInterval = 10 * time.Second
	listMax        = 16 << 20 // bytes; enough for all routes of all services
)

// member is an address of a member.
type member struct {
	base string
	// cluster is the one that has listed the address, so that a member of another one refuses requests. It is empty for an address
	// that the person has given.
	cluster api.ClusterID
}

// Follow learns the addresses of all members, at once and then again and again until ctx ends. So the console outlasts the members
// that it was started with. The returned function waits for the end.
func (c *Console) Follow(ctx context.Context) (wait func()) {
	c.api.learn(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for pace.Sleep(ctx, followInterval) == nil {
			c.api.learn(ctx)
		}
	}()
	return func() { <-ended }
}

// learn takes the list of the first member that has one. If none has, the last list stays.
func (m *members) learn(ctx context.Context) {
	for _, asked := range *m.known.Load() {
		listed := m.listedBy(ctx, asked)
		if len(listed) > 0 {
			m.know(listed)
			return
		}
	}
}

// know replaces the addresses that members have listed. The given ones stay first.
func (m *members) know(listed []member) {
	var all []member
	for _, base := range m.bases {
		all = append(all, member{base: base})
	}
	all = append(all, slices.DeleteFunc(listed, func(other member) bool { return slices.Contains(m.bases, other.base) })...)
	m.known.Store(&all)
}

func (m *members) listedBy(ctx context.Context, asked member) (listed []member) {
	var list api.MemberList
	cluster, err := m.read(ctx, asked, membersPath, &list)
	if err != nil || cluster == "" {
		return nil
	}
	for _, other := range list.Members {
		if other.ID != "" && other.API != "" && other.Stage != api.StageUnlisted {
			listed = append(listed, member{other.API, cluster})
		}
	}
	return listed
}

// read decodes what one member knows at a path, and returns the id of its cluster.
func (m *members) read(ctx context.Context, asked member, path string, result any) (api.ClusterID, error) {
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, path+"?consistency=stale", nil) // the URL is valid
	response, _, err := m.try(request, asked, path, nil)
	if err != nil {
		return "", err
	}
	defer response.close()
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s responds with %s", asked.base, response.Status)
	}
	return api.ClusterID(response.Header.Get(api.HeaderCluster)), json.NewDecoder(io.LimitReader(response.body, listMax)).Decode(result)
}
