//go:build chaos

package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
)

// changeTenant gives the name of a tenant to a new owner, or pins or unpins it. Clients have time to write before and after that.
func (o *operator) changeTenant(ctx context.Context) error {
	_ = pace.Sleep(ctx, operatorPause)
	defer func() { _ = pace.Sleep(ctx, operatorPause) }()
	t, release, kind := o.tenants[o.random.IntN(tenantCount)], 0, ""
	if o.random.IntN(2) == 0 {
		return o.replaceOwner(ctx, t)
	}
	if !t.isPinned {
		t.do(func() { release, kind = t.last.Release, pins })
	}
	isQuiet := time.Now().After(t.quiet)
	err := t.noteFailure(o.command(ctx, kind, "keys", "set", t.key, "--release", strconv.Itoa(release)))
	t.isPinned = err == nil && release > 0 && isQuiet
	return nil
}

// replaceOwner deletes a key, and creates it for the next owner, with a host and a limit. It repeats both until they succeed. Before each, it
// waits until no command that has failed can reach the next life.
func (o *operator) replaceOwner(ctx context.Context, t *tenant) error {
	t.isLeaving, t.isPinned = true, false
	_ = pace.Sleep(ctx, time.Until(t.quiet))
	if o.random.IntN(2) == 0 { // otherwise a write that has waited for the deletion nearly always creates the key
		t.writing.Lock()
		defer t.writing.Unlock()
	}
	if t.owner > 0 {
		if err := repeat(ctx, func() error { return t.noteFailure(o.deleteKey(ctx, t.key)) }); err != nil {
			return err
		}
	}
	t.do(func() { t.owner++ })
	_ = pace.Sleep(ctx, time.Until(t.quiet))
	settings := []string{t.key, "--program", o.program, "--env", fmt.Sprint("OWNER=", t.owner)}
	err := repeat(ctx, func() error {
		if t.noteFailure(o.command(ctx, "", append([]string{"keys", "create"}, settings...)...)) == nil {
			return nil
		}
		// An earlier attempt or a client's write may have created the key.
		return t.noteFailure(o.command(ctx, "", append([]string{"keys", "set"}, settings...)...))
	})
	if err == nil {
		err = repeat(ctx, func() error { return o.checkNothingInherited(ctx, t.key) })
	}
	if err != nil {
		return err
	}
	t.isLeaving = false
	o.count(namesReused, min(1, t.owner-1))
	_ = t.noteFailure(o.command(ctx, "", "domains", "add", fmt.Sprintf("owner-%d.%s.test", t.owner, t.key), t.key))
	_ = t.noteFailure(o.command(ctx, "", "keys", "limit", t.key, "--bytes", "1GiB"))
	return nil
}

// deleteKey deletes a key by one of the two routes. A key that is not found counts as deleted: an earlier attempt has had that effect.
func (o *operator) deleteKey(ctx context.Context, key string) error {
	if o.random.IntN(2) == 0 {
		err := o.command(ctx, commandDeletions, "keys", "delete", key, "--yes")
		if err != nil && strings.Contains(err.Error(), "neither state nor alarms") {
			return nil
		}
		return err
	}
	node := o.cluster.fleet.Nodes[o.random.IntN(len(o.cluster.fleet.Nodes))]
	status, body, err := send(ctx, http.MethodDelete, "http://"+o.cluster.at(node, nodePort)+"/.stead/key?key="+key, commandTimeout)
	o.log.Printf("operator: DELETE of %s at %s: %d %s %v", key, node, status, strings.TrimSpace(string(body)), err)
	if status == http.StatusOK {
		o.count(nodeDeletions, 1)
	} else if !strings.Contains(string(body), string(api.CodeKeyUnknown)) {
		return errors.Join(fmt.Errorf("cannot delete %s: %d %s", key, status, body), err)
	}
	return nil
}

// checkNothingInherited checks that a new key has no host and no limit.
func (o *operator) checkNothingInherited(ctx context.Context, key string) error {
	var detail api.KeyDetail
	output, err := o.cluster.runCommand(ctx, "keys", "show", key, "--output", "json", "--consistency", "linearizable")
	if err == nil {
		err = json.Unmarshal(output, &detail)
	}
	if err == nil && (len(detail.Domains) > 0 || detail.Limits != api.Limits{}) {
		return fmt.Errorf("%w: the new owner of %s has the hosts %+v and the limits %+v", ErrViolation, key, detail.Domains, detail.Limits)
	}
	return err
}

// noteFailure notes that a command may take effect later if it has failed, and returns its error.
func (t *tenant) noteFailure(err error) error {
	if err != nil {
		t.quiet = time.Now().Add(lateEffectMax)
	}
	return err
}
