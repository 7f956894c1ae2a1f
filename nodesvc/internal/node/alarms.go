package node

import (
	"net/http"
	"path/filepath"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyalarms"
	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// alarmsName is the directory with the alarms, in that of the log.
const alarmsName = "alarms"

func (n *Node) newAlarms() *keyalarms.Alarms {
	return &keyalarms.Alarms{
		Node: n, Open: n.slots.Alarms, Update: n.Access.UpdateAlarms,
		Limiter: n.Limiter, Logger: n.logger,
		Usable: func() (*keyalarms.Slots, *api.Problem) { return n.slots.UsableAlarms(n.IsRegistered()) },
		Redirect: func(w http.ResponseWriter, r *http.Request, slot api.Slot) {
			n.responder.Redirect(w, r, n.slots.Status(slot), slot)
		},
	}
}

func (n *Node) openAlarms(layout datadir.ClusterLayout) (*keyalarms.Slots, error) {
	config := slotstore.Config{Memory: n.dir.Path == "", Logger: n.logger}
	if !config.Memory {
		config.Dir = filepath.Join(n.dir.File(datadir.LogName), alarmsName)
	}
	if !config.Memory && !n.dir.HadLog {
		if err := alarms.ForgetUsed(config.Dir); err != nil {
			return nil, err
		}
	}
	store, err := alarms.Open(alarms.StoreConfig{Config: config, Slots: 1 << layout.SlotBits})
	if err != nil {
		return nil, err
	}
	return &keyalarms.Slots{Store: store}, nil
}
