//go:build e2e && linux

package ordinary

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/bucket"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/tests/wait"
)

// awaitArchive returns when the archive has the last record of each slot, and the present status of each release.
func (s *site) awaitArchive() {
	const keyFlag = "--archive-key-file="
	i := slices.IndexFunc(s.settings.node, func(flag string) bool { return strings.HasPrefix(flag, keyFlag) })
	secret, err := archive.LoadKey(strings.TrimPrefix(s.settings.node[i], keyFlag))
	must(s.t, err)
	status, err := s.Client.ArchiveStatus(s.t.Context())
	must(s.t, err)
	opened := archive.Open(bucket.Dir(s.archive), secret, status.Settings.ID)
	wait.NoError(s.t, func() error {
		reader, err := opened.Read(s.t.Context(), archive.ReadOptions{})
		if err != nil {
			return err
		}
		return errors.Join(s.compareSlots(reader), s.compareReleases(opened, reader))
	})
}

func (s *site) compareSlots(reader *archive.Reader) error {
	feed, err := s.Client.Slots(s.t.Context())
	if err != nil {
		return err
	}
	for _, node := range feed.Nodes {
		for _, held := range s.holdingsOf(node.Address) {
			at, lacks, err := reader.Latest(held.Slot)
			isComplete := lacks == nil && err == nil && at.Seq == uint64(held.Last)
			if held.Role == "primary" && !isComplete {
				return fmt.Errorf("slot %d has %d records, and the archive %d: %v", held.Slot, held.Last, at.Seq, errors.Join(lacks, err))
			}
		}
	}
	return nil
}

func (s *site) holdingsOf(address string) (holdings []ownership.Holding) {
	operator := s.Security(transport.RoleOperator, "ann")
	asker := http.Client{Transport: operator.Transport(transport.Identity{Role: transport.RoleNode}), Timeout: stepMax}
	defer asker.CloseIdleConnections()
	response, err := asker.Get("https://" + address + "/.stead/slots")
	must(s.t, err)
	defer response.Body.Close()
	must(s.t, json.NewDecoder(response.Body).Decode(&holdings))
	return holdings
}

func (s *site) compareReleases(opened *archive.Archive, reader *archive.Reader) error {
	snapshot, snapshotErr := opened.Snapshot(s.t.Context(), reader.Catalog()) // the archiver may just have replaced it
	state, stateErr := fsm.DecodeState(bytes.NewReader(snapshot))
	live, liveErr := s.Client.Programs(s.t.Context())
	if err := errors.Join(snapshotErr, stateErr, liveErr); err != nil {
		return err
	}
	if got, want := describeReleases(state.Tenants().Programs()), describeReleases(live); got != want {
		return fmt.Errorf("the archive has %s, and the cluster %s", got, want)
	}
	return nil
}

func describeReleases(list api.ProgramList) string {
	text := fmt.Sprintf("default %q", list.Default())
	for _, p := range list.Programs {
		for _, release := range p.Releases {
			text += fmt.Sprintf(", %d %s", release.Number, release.Status)
		}
	}
	return text
}
