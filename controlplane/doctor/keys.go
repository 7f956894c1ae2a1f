package doctor

import (
	"strings"
	"time"

	"github.com/stead-io/stead/api"
)

// keysNamed is how many suspended keys, and how many suspects, the findings name.
const keysNamed = 5

// checkKeys: no key is suspended, or suspected of making a service fail.
func checkKeys(f *Facts, r *report) {
	if f.Restrictions == nil {
		r.ok("not known: the members are of an earlier version")
		return
	}
	checkErasures(f, r)
	if rebuild := f.Restrictions.Rebuild; rebuild != nil {
		r.warn("if stead archive rebuild is not running, run it again", "no key is served: the cluster is being rebuilt from archive %s", rebuild.Archive)
		return
	}
	suspended := f.Restrictions.AfterFailures().Of(api.KeySuspended)
	for _, key := range suspended[:min(len(suspended), keysNamed)] {
		name, argument := "a key", "KEY"
		if key.Key != "" {
			name = "key " + key.Key
		}
		if key.Key != "" && !strings.Contains(key.Key, "%") && key.Key[0] != '-' && key.Key[0] != '~' {
			argument = key.Key
		}
		r.warn("see the service's log on "+string(key.Node)+"; after the repair: stead keys resume "+argument,
			"%s is suspended until %s (offence %d): it was in progress on node %s, and %s",
			name, key.Until.Format(time.RFC3339), key.Offences, key.Node, key.Reason)
	}
	if more := len(suspended) - keysNamed; more > 0 {
		r.warn("list them: stead keys suspended", "further suspended keys: %d", more)
	}
	if suspects := f.Restrictions.Of(api.KeySuspect); len(suspects) > 0 {
		r.warn("nothing: they run one at a time for a short while; to list them: stead keys suspended",
			"the service on node %s has failed, with %s%s", suspects[0].Node, counted(int64(len(suspects)), "suspect"), namesOf(suspects))
	}
	if f.Cluster.Level < api.SuspectsLevel {
		r.ok("none can be suspended below cluster level %d", api.SuspectsLevel)
		return
	}
	if chosen := len(f.Restrictions.Of(api.KeySuspended)) - len(suspended); chosen > 0 {
		r.ok("operators have suspended %s", counted(int64(chosen), "key"))
		return
	}
	r.ok("none is suspended")
}

// namesOf lists the first keys, as far as they are known.
func namesOf(keys []api.Restriction) string {
	var names []string
	for _, key := range keys[:min(len(keys), keysNamed)] {
		if key.Key == "" {
			return ""
		}
		names = append(names, key.Key)
	}
	if len(keys) > keysNamed {
		names = append(names, "…")
	}
	return ": " + strings.Join(names, ", ")
}
