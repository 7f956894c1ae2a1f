package setup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
	"github.com/stead-io/stead/internal/durable"
)

// record is what apply remembers, because the file no longer has it after an edit. Each machine has a copy, and so has SecretsDir.
type record struct {
	Revision int            `json:"revision"` // the highest counts
	Founded  bool           `json:"founded"`
	Cluster  api.ClusterID  `json:"cluster,omitempty"`
	Rebuilds bool           `json:"rebuilds,omitempty"` // an apply with --new-cluster has not ended
	Machines []spec.Machine `json:"machines"`           // that may have something of the cluster
	Members  []spec.Machine `json:"members"`
	Settings plan.Settings  `json:"settings,omitempty"`
}

func parseRecord(content []byte) (r record, err error) {
	err = json.Unmarshal(content, &r)
	for _, m := range slices.Concat(r.Machines, r.Members) {
		err = cmp.Or(err, m.Validate())
	}
	return r, err
}

// adoptRecord takes the newest record of the cluster's machines, unless the directory has a later one.
func (s *surveyor) adoptRecord() {
	for _, m := range s.dir.Machines {
		content, isKept := s.input.Facts[m.Name].Kept(plan.RecordPath)
		switch kept, err := parseRecord([]byte(content)); {
		case !isKept:
		case err != nil:
			s.options.say("%s: %s is damaged, and will be replaced: %v", m.Name, plan.RecordPath, err)
		case kept.Revision > s.dir.record.Revision:
			s.dir.record = kept
		}
	}
}

// saveRecord writes the next revision.
func (a *applier) saveRecord(ctx context.Context) error {
	a.dir.record.Revision++
	content, err := json.MarshalIndent(a.dir.record, "", "  ")
	if err != nil {
		return err
	}
	if content = append(content, '\n'); a.dir.hasSecrets() {
		err = durable.WriteFile(a.dir.secret(recordName), content)
	}
	for _, m := range a.dir.Machines {
		if _, failure := a.fleet.run(ctx, m.Name, plan.Put([]plan.File{{Path: plan.RecordPath, Content: string(content)}}), nil); failure != nil {
			err = errors.Join(err, fmt.Errorf("cannot write %s on %s: %w", plan.RecordPath, m.Name, failure))
		}
	}
	return err
}
