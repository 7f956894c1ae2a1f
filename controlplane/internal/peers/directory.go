package peers

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
)

const (
	directoryName = "addresses.json"
	peersMax      = 64
	// textMax and listMax limit the information about one member, so that the information about all fits into one message.
	textMax = 128
	listMax = 16
	// nonMemberKept is how long a silent process that is not a member is remembered.
	nonMemberKept = time.Minute
)

// Directory holds the current address of each member. An entry with a higher boot count replaces one with a lower, so the newest
// address wins, in whatever order messages arrive. A Directory is safe for concurrent use.
type Directory struct {
	path     string
	describe func(*api.PeerInfo) // fills in the part of self that changes

	saving sync.Mutex // held while writing to disk, which may take long; taken before mu

	mu    sync.Mutex // only held briefly, because Raft waits for addresses
	self  api.PeerInfo
	known map[api.MemberID]*entry
	asked bool // every address in Join was contacted at least once
}

// ErrElsewhere refuses a member that is still running at another address: two processes must not share an identity.
var ErrElsewhere = errors.New("the member is still running at another address")

// ErrRecovered stops a member whose cluster continues without it, because an operator has recovered the cluster from another member.
// There must never be two control planes of the same cluster.
var ErrRecovered = errors.New("this cluster was recovered elsewhere, without this member")

// ErrOtherCluster refuses a member of another cluster.
var ErrOtherCluster = errors.New("the member belongs to another cluster")

type entry struct {
	info  api.PeerInfo
	sees  []api.MemberID // the members that it knows
	heard time.Time      // its last message; zero if the entry comes from other members or from disk
	since time.Time      // when the entry was made; zero if it comes from disk
	// appliedBefore is the log index that it had applied in its previous message.
	appliedBefore uint64
	requests      requests
}

// OpenDirectory returns a directory with the addresses that an earlier run has stored. describe is called for every message.
func OpenDirectory(dataDir string, self api.PeerInfo, describe func(*api.PeerInfo)) *Directory {
	d := &Directory{
		path: filepath.Join(dataDir, directoryName), describe: describe,
		self: self, known: make(map[api.MemberID]*entry),
	}
	var remembered []api.PeerInfo
	if raw, err := os.ReadFile(d.path); err == nil && json.Unmarshal(raw, &remembered) == nil {
		for _, info := range remembered {
			if info.ID != self.ID && validatePeer(info) == nil {
				d.known[info.ID] = &entry{info: addressesOnly(info)} // the member itself must say the rest
			}
		}
	}
	return d
}

// Message returns what this member sends to the others: information about itself, and about the members it knows. A member without a
// log lists only those that it hears itself, because the others conclude from the list with whom it would found a cluster.
func (d *Directory) Message() api.Peers {
	d.mu.Lock()
	defer d.mu.Unlock()
	self, now := d.currentSelf(), time.Now()
	return api.Peers{Self: self, Known: d.infos(func(known *entry) bool {
		if !self.HasState {
			return now.Sub(known.heard) <= api.MemberAliveWithin
		}
		return known.isWorthAsking(self, now)
	})}
}

// contacts returns this member, and the processes to which it sends its message.
func (d *Directory) contacts() (self api.PeerInfo, others []api.PeerInfo) {
	d.mu.Lock()
	defer d.mu.Unlock()
	self, now := d.currentSelf(), time.Now()
	return self, d.infos(func(known *entry) bool { return known.isWorthAsking(self, now) })
}

func (e *entry) isWorthAsking(self api.PeerInfo, now time.Time) bool {
	return len(self.Members) == 0 || !e.isStaleNonMember(self, now, api.MemberAliveWithin)
}

// currentSelf returns the current information about this member.
func (d *Directory) currentSelf() api.PeerInfo {
	self := d.self
	d.describe(&self)
	self.Unreached = d.unreached(time.Now())
	return self
}

// isStaleNonMember reports whether a process is not in this member's configuration and has been silent for a time.
func (e *entry) isStaleNonMember(self api.PeerInfo, now time.Time, silent time.Duration) bool {
	return !slices.Contains(self.Members, e.info.ID) && now.Sub(e.heard) > silent && now.Sub(e.since) > silent
}

// addressesOnly removes everything from the information about a member except who and where it is. This is the part that other
// members may report; only the member itself can know the rest.
func addressesOnly(info api.PeerInfo) api.PeerInfo {
	info.HasState, info.Members, info.Nonvoters, info.Configured, info.Awaits, info.Applied, info.Unreached = false, nil, nil, 0, nil, 0, nil
	info.Disk = ""
	return info
}

func (d *Directory) infos(include func(*entry) bool) []api.PeerInfo {
	infos := make([]api.PeerInfo, 0, len(d.known))
	for _, known := range d.known {
		if include(known) {
			infos = append(infos, known.info)
		}
	}
	slices.SortFunc(infos, func(a, b api.PeerInfo) int { return strings.Compare(string(a.ID), string(b.ID)) })
	return infos
}

// Receive is Merge for a message to which this member has to respond. While this member has no cluster, it ignores clusters that
// it has not contacted itself and that do not list it: a member of theirs may have had this member's address before.
func (d *Directory) Receive(message api.Peers, now time.Time) error {
	if d.isUnrelated(message.Self) {
		return nil
	}
	return d.Merge(message, now)
}

func (d *Directory) isUnrelated(other api.PeerInfo) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	self := d.currentSelf()
	return !self.HasState && other.HasState && d.known[other.ID] == nil && !slices.Contains(other.Members, self.ID)
}

// Merge adds the information in another member's message.
func (d *Directory) Merge(message api.Peers, now time.Time) error {
	if err := validatePeer(message.Self); err != nil {
		return err
	}
	changed, err := d.merge(message, now)
	if changed {
		d.save()
	}
	return err
}

// merge reports whether addresses have changed that should be saved.
func (d *Directory) merge(message api.Peers, now time.Time) (changed bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	self := d.currentSelf()
	if other := message.Self.Cluster; other != "" && self.Cluster != "" && other != self.Cluster {
		return false, fmt.Errorf("%w: %s is in cluster %s, this is %s in cluster %s", ErrOtherCluster, message.Self.ID, other, self.ID, self.Cluster)
	}
	changed = d.dropNonMembers(self, now)
	if message.Self.ID == d.self.ID && message.Self.API != d.self.API {
		return changed, fmt.Errorf("%w: this is %s, at %s", ErrElsewhere, d.self.ID, d.self.API)
	}
	if err := checkGeneration(self, message.Self); err != nil {
		return changed, err
	}
	if message.Self.ID != d.self.ID {
		known := d.known[message.Self.ID]
		if known != nil && known.info.API != message.Self.API && now.Sub(known.heard) <= api.MemberAliveWithin {
			return changed, fmt.Errorf("%w: %s, at %s", ErrElsewhere, message.Self.ID, known.info.API)
		}
		if known != nil {
			known.appliedBefore = known.info.Applied
		}
		changed = d.update(message.Self, true, now) || changed
		if isTooOld(message.Self) { // it is listed with its level, and never alive
			return changed, api.TooOld("member " + message.Self.Name)
		}
		if known := d.known[message.Self.ID]; known != nil {
			known.heard = now
			known.sees = known.sees[:0]
			for _, info := range message.Known {
				known.sees = append(known.sees, info.ID)
			}
		}
	}
	for _, info := range message.Known {
		indirect := info.ID != d.self.ID && info.ID != message.Self.ID && validatePeer(info) == nil
		if known := d.known[info.ID]; indirect && (known == nil || now.Sub(known.heard) > api.MemberAliveWithin) {
			changed = d.update(info, false, now) || changed
		}
	}
	return changed, nil
}

// checkGeneration returns ErrRecovered if the other member's cluster used to be this member's cluster and continues without it. Ids
// contain a nonce, so a member in this one's configuration is of the same cluster, even if that has another id now.
func checkGeneration(self, other api.PeerInfo) error {
	related := slices.Contains(self.Members, other.ID) || self.Cluster != "" && self.Cluster == other.Cluster
	if !related || other.Generation <= self.Generation || len(other.Members) == 0 || slices.Contains(other.Members, self.ID) {
		return nil
	}
	return fmt.Errorf("%w: member %s continues it in generation %d, this member is in generation %d",
		ErrRecovered, other.Name, other.Generation, self.Generation)
}

func validatePeer(info api.PeerInfo) error {
	if err := validateSize(info); err != nil {
		return err
	}
	if err := api.ValidateMemberName(info.Name); err != nil {
		return err
	}
	if !strings.HasPrefix(string(info.ID), info.Name+"-") {
		return fmt.Errorf("member id %q does not consist of the name and a nonce", api.Truncate(string(info.ID)))
	}
	if err := api.ValidateAddress(info.Raft); err != nil {
		return err
	}
	if info.DNS != "" {
		if err := api.ValidateAddress(net.JoinHostPort(info.DNS, "53")); err != nil {
			return err
		}
	}
	return api.ValidateAddress(addressOf(info.API))
}

// validateSize refuses too much information about one member.
func validateSize(info api.PeerInfo) error {
	longest := max(len(info.ID), len(info.Cluster), len(info.Bootstrap), len(info.Disk))
	for _, id := range slices.Concat(info.Members, info.Nonvoters, info.Unreached) {
		longest = max(longest, len(id))
	}
	for _, name := range info.Awaits {
		longest = max(longest, len(name))
	}
	if longest > textMax {
		return fmt.Errorf("member %q sent an id, a cluster or settings longer than %d bytes", api.Truncate(info.Name), textMax)
	}
	if max(len(info.Members), len(info.Nonvoters), len(info.Awaits), len(info.Unreached)) > listMax {
		return fmt.Errorf("member %q listed more than %d members", api.Truncate(info.Name), listMax)
	}
	return nil
}

// addressOf returns the host:port of an API's URL.
func addressOf(base string) string {
	return strings.TrimPrefix(strings.TrimPrefix(base, "http://"), "https://")
}

// update replaces the information about a member if info is newer. direct reports whether info comes from the member itself. The
// result says whether addresses have changed that should be saved.
func (d *Directory) update(info api.PeerInfo, direct bool, now time.Time) bool {
	known := d.known[info.ID]
	switch {
	case known == nil && len(d.known) >= peersMax && !(direct && d.evictNonMember(now)):
		return false
	case known == nil:
		if !direct {
			info = addressesOnly(info)
		}
		d.known[info.ID] = &entry{info: info, since: now}
		return true
	case info.Boot < known.info.Boot, info.Boot == known.info.Boot && !direct:
		return false
	}
	moved := known.info.API != info.API || known.info.Raft != info.Raft || known.info.Boot != info.Boot
	if !direct {
		known.info.API, known.info.Raft, known.info.Boot, known.info.Level = info.API, info.Raft, info.Boot, info.Level
		return moved
	}
	known.info = info
	return moved
}

// dropNonMembers removes silent processes that are not members, because they were removed or never added. It reports whether there
// were any.
func (d *Directory) dropNonMembers(self api.PeerInfo, now time.Time) bool {
	if len(self.Members) == 0 {
		return false // the members are not known yet
	}
	before := len(d.known)
	for id, known := range d.known {
		if known.isStaleNonMember(self, now, nonMemberKept) {
			delete(d.known, id)
		}
	}
	return len(d.known) < before
}

// evictNonMember removes one silent process that is not a member, to make space for one that is running.
func (d *Directory) evictNonMember(now time.Time) bool {
	self := d.currentSelf()
	for id, known := range d.known {
		if known.isStaleNonMember(self, now, api.MemberAliveWithin) || known.heard.IsZero() && !slices.Contains(self.Members, id) {
			delete(d.known, id)
			return true
		}
	}
	return false
}

// save writes the addresses to disk. If that fails, they are learned again after a restart.
func (d *Directory) save() {
	d.saving.Lock()
	defer d.saving.Unlock()
	d.mu.Lock()
	infos := d.infos(func(*entry) bool { return true })
	d.mu.Unlock()
	if raw, err := json.Marshal(infos); err == nil {
		_ = durable.WriteFile(d.path, append(raw, '\n'))
	}
}

// RaftAddress returns the current address for Raft connections to a member.
func (d *Directory) RaftAddress(id api.MemberID) (string, error) {
	info, known := d.Info(id)
	if !known {
		return "", fmt.Errorf("the address of member %s is not known yet", id)
	}
	if isTooOld(info) {
		return "", api.TooOld("member " + info.Name)
	}
	return info.Raft, nil
}

// isTooOld reports whether a member would stop at the first entry of this one's log. It gets none, and so it gives no vote either.
func isTooOld(info api.PeerInfo) bool { return info.Level > 0 && info.Level < api.LevelOldest }

// Info returns the latest information about a member. This member is included.
func (d *Directory) Info(id api.MemberID) (api.PeerInfo, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if id == d.self.ID {
		return d.currentSelf(), true
	}
	if known := d.known[id]; known != nil {
		return known.info, true
	}
	return api.PeerInfo{}, false
}

// Alive reports whether a member has sent a message within api.MemberAliveWithin, and responds to requests.
func (d *Directory) Alive(id api.MemberID, now time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if id == d.self.ID {
		return true
	}
	known := d.known[id]
	return known != nil && now.Sub(known.heard) <= api.MemberAliveWithin && !known.requests.fail()
}

// DiskOf is what another member has said about its disk within api.MemberAliveWithin.
func (d *Directory) DiskOf(id api.MemberID) api.MemberDisk {
	d.mu.Lock()
	defer d.mu.Unlock()
	if known := d.known[id]; known != nil && time.Since(known.heard) <= api.MemberAliveWithin {
		return known.info.Disk
	}
	return ""
}

// AppliedBefore is the log index that a member had applied one gossip round ago.
func (d *Directory) AppliedBefore(id api.MemberID) uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	if known := d.known[id]; known != nil {
		return known.appliedBefore
	}
	return 0
}

// MarkJoinContacted records that every address in Join was contacted.
func (d *Directory) MarkJoinContacted() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.asked = true
}

// view returns what Decide needs: the members that are alive, and which members each of them knows.
func (d *Directory) view(now time.Time) (self api.PeerInfo, others []peerView, asked bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, known := range d.known {
		if now.Sub(known.heard) <= api.MemberAliveWithin {
			others = append(others, peerView{info: known.info, sees: slices.Clone(known.sees)})
		}
	}
	return d.self, others, d.asked
}
