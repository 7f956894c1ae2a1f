package httpapi

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/controlplane/fsm"
)

// undecidedAlarms says which slots are not served because a disk has lost writes, and what an operator can do.
func undecidedAlarms(state *fsm.State) (list []string) {
	awaited, diverged := map[api.NodeID]int{}, map[string]int{}
	for i := range state.SlotCount() {
		switch number := ring.Slot(i); state.Slot(number).Undecided() {
		case api.StoreCompared:
			for _, id := range state.Unreported(number) {
				awaited[id]++
			}
		case api.StoreDiverged:
			var names []string
			for _, replica := range state.SlotConfig(number).ISR {
				names = append(names, string(replica.Node))
			}
			slices.Sort(names)
			diverged[strings.Join(names, " and ")]++
		}
	}
	for _, id := range slices.Sorted(maps.Keys(awaited)) {
		list = append(list, fmt.Sprintf("%d slots have lost writes with a disk, and wait for node %s, which may have them; "+
			"start it, or give up what only it has with `stead nodes remove %s --force`", awaited[id], id, id))
	}
	for _, names := range slices.Sorted(maps.Keys(diverged)) {
		list = append(list, fmt.Sprintf("%d slots are not served because %s each have acknowledged writes that the other lacks; "+
			"copy their directories, then keep the writes of one with `stead slots force --diverged --node ID --yes`", diverged[names], names))
	}
	return list[:min(len(list), alarmNamesMax)]
}
