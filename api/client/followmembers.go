package client

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
)

const (
	memberProbeTimeout = 2 * time.Second
	// The pause between two probes of an address doubles. It is the shortest again after a new list or a failed request.
	memberProbePauseMin = 250 * time.Millisecond
	memberProbePauseMax = time.Minute
	memberSavePause     = 5 * time.Second // after the list could not be saved
)

// memberFollower takes the lists of members from responses, saves them, and finds out which addresses lead to the cluster from here.
// For a client that does not follow the members it is nil, and does nothing.
type memberFollower struct {
	client *Client
	file   memberFile

	doubts  wakeUp   // addresses should be probed
	unsaved wakeUp   // the list has changed
	reached wakeUp   // a probe has found a member
	probing sync.Map // has the URLs with a probe in progress

	stop    context.CancelFunc
	running sync.WaitGroup
}

// wakeUp is a channel with room for one signal.
type wakeUp chan struct{}

func (w wakeUp) send() {
	select {
	case w <- struct{}{}:
	default:
	}
}

// FollowMembers makes the client learn the present members of its cluster while [Client.Watch] runs, so that those in Config.Members
// may be replaced. If dir is not empty, the client keeps the list there for the next one with the same Config.Members.
//
// Call it at most once, before any request. If the saved list has none of Config.Members, it waits up to half a second for a member.
func (c *Client) FollowMembers(dir string) {
	ctx, stop := context.WithCancel(context.Background())
	f := &memberFollower{
		client: c, file: memberFile{dir, c.members.addresses()}, stop: stop,
		doubts: make(wakeUp, 1), unsaved: make(wakeUp, 1), reached: make(wakeUp, 1),
	}
	c.follower = f
	if saved, found := f.file.load(); found {
		f.resume(ctx, saved)
	}
	f.running.Go(func() { f.probeLoop(ctx) })
	if dir != "" {
		f.running.Go(func() { f.saveLoop(ctx) })
	}
}

// resume begins with a saved list. Given addresses that it lacks count as absent until they respond, so that the first request does
// not wait for a machine that is gone.
func (f *memberFollower) resume(ctx context.Context, saved memberList) {
	members := f.client.members
	members.expectListsOf(saved.Cluster)
	f.adopt(saved)
	unlisted := 0
	for _, member := range members.doubtful() {
		if member < members.given {
			members.recordProbe(members.url(member), "")
			unlisted++
		}
	}
	f.probeDoubtful(ctx)
	if unlisted == members.given {
		select {
		case <-f.reached:
		case <-time.After(surveyTimeout):
		}
	}
}

func (f *memberFollower) adopt(list memberList) (changed bool) {
	if !f.client.members.setList(list) {
		return false
	}
	if f.client.tls != nil {
		f.client.tls.SetMembers(list.Members)
	}
	f.doubts.send()
	return true
}

// ask makes a request ask for the list.
func (f *memberFollower) ask(request http.Header) {
	if f != nil {
		request.Set(api.HeaderMembers, f.client.members.listed().header())
	}
}

// hear takes the list from a response. It reports whether that is a valid one, and another than the request had.
func (f *memberFollower) hear(request, response http.Header) (isNews bool) {
	text := response.Get(api.HeaderMembers)
	if f == nil || text == "" || text == request.Get(api.HeaderMembers) {
		return false
	}
	list := memberList{Cluster: api.ClusterID(response.Get(api.HeaderCluster)), Members: strings.Split(text, ",")}
	if f.adopt(list) {
		f.client.logger.Info("following the members of the control plane", "members", text)
		f.unsaved.send()
	}
	return list.isValid()
}

// skip turns away from a member that has failed. An address that is not in use may work now.
func (c *Client) skip(member int) {
	c.members.skip(member)
	if c.follower != nil {
		c.follower.doubts.send()
	}
}

func (f *memberFollower) probeLoop(ctx context.Context) {
	pause := memberProbePauseMax
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.doubts:
			pause = memberProbePauseMin
		case <-time.After(pause - memberProbePauseMin):
			pause = min(2*pause, memberProbePauseMax)
		}
		f.probeDoubtful(ctx)
		_ = wait(ctx, memberProbePauseMin)
	}
}

// probeDoubtful does not wait for the probes, so an address that drops packets delays no other.
func (f *memberFollower) probeDoubtful(ctx context.Context) {
	members := f.client.members
	for _, member := range members.doubtful() {
		url := members.url(member)
		_, isProbing := f.probing.LoadOrStore(url, true)
		if isProbing {
			continue
		}
		f.running.Go(func() {
			defer f.probing.Delete(url)
			named := f.clusterAt(ctx, url)
			isOwn := members.recordProbe(url, named)
			if isOwn {
				f.reached.send()
			} else if member < members.given {
				_ = f.client.checkCluster(WithCluster(ctx, members.listed().Cluster), member, http.MethodGet, named) // for its warning
			}
		})
	}
}

// clusterAt returns the cluster of the member at a base URL, or "". It sends no token, because any server may be there.
func (f *memberFollower) clusterAt(ctx context.Context, url string) api.ClusterID {
	ctx, cancel := context.WithTimeout(ctx, memberProbeTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, url+"/livez", nil)
	if err != nil {
		return ""
	}
	response, err := f.client.http.Do(request)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	return api.ClusterID(response.Header.Get(api.HeaderCluster))
}

// saveLoop has its own goroutine, so that a disk that hangs delays no request. It saves the last list before it ends.
func (f *memberFollower) saveLoop(ctx context.Context) {
	var retry <-chan time.Time // nil unless the last attempt has failed
	for {
		select {
		case <-f.unsaved:
		case <-retry:
		case <-ctx.Done():
			if len(f.unsaved) == 0 {
				return
			}
			continue
		}
		err := f.file.save(f.client.members.listed())
		if err == nil {
			retry = nil
			continue
		}
		if retry == nil {
			f.client.logger.Warn("cannot save the members of the control plane; trying again", "error", err)
		}
		retry = time.After(memberSavePause)
	}
}

func (f *memberFollower) close() {
	if f != nil {
		f.stop()
		f.running.Wait()
	}
}
