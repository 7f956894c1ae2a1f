package perkey

import (
	"time"

	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
)

// guardDisk kills the program or the operator's command that fills the disk, before the node has to refuse the writes of all keys. For a
// program that counts as a crash.
func (k *Keeper) guardDisk() {
	allowed, isShort := k.disk.allowance()
	if !isShort {
		k.shortLooks = 0
		return
	} else if k.shortLooks++; time.Now().Before(k.nextGuard) {
		return
	}
	defer func(began time.Time) { k.nextGuard = time.Now().Add(measureShare * time.Since(began)) }(time.Now())
	var greediest *program.Program
	var most room
	for a, p := range k.roster.running() {
		used := a.files.unreplicated(p.Written())
		if used.hasMore = used.hasMore && k.shortLooks > suspectAfter; used.greed(allowed) >= max(1, most.greed(allowed)) {
			greediest, most = p, used
		}
	}
	if greediest != nil {
		greediest.Abort(most.tooLarge())
	}
}
