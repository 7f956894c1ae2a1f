package doctor

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/doctor"
)

// servicesAtOnce is how many services get requests at the same time.
const servicesAtOnce = 16

// forEachService calls do for each name, some at the same time, and waits until all calls have returned.
func forEachService(names []string, do func(i int, name string) error) error {
	var running sync.WaitGroup
	errs, turns := make([]error, len(names)), make(chan struct{}, servicesAtOnce)
	for i, name := range names {
		turns <- struct{}{}
		running.Go(func() {
			defer func() { <-turns }()
			errs[i] = do(i, name)
		})
	}
	running.Wait()
	return errors.Join(errs...)
}

// examineAll examines the service that the user has chosen, or else all services.
func examineAll(o *connection.Flags, s *connection.Session) ([]doctor.Finding, error) {
	ctx := client.WithConsistency(s.Context(), "stale")
	first, err := gather(ctx, o, s, doctor.Gather)
	if err != nil {
		return nil, err
	}
	if first.Refusal != nil {
		return nil, first.Refusal
	}
	if s.Service != "" || first.Cluster == nil || len(first.Cluster.Services) < 2 {
		return doctor.Examine(first), nil
	}
	names := first.Cluster.Services
	services := make([]doctor.ServiceFacts, len(names))
	services[0] = doctor.ServiceFacts{Name: names[0], Facts: first}
	gatherAdded := func(ctx context.Context, config doctor.Config) *doctor.Facts {
		return doctor.GatherService(ctx, first, config)
	}
	err = forEachService(names[1:], func(i int, name string) error {
		added, err := s.ForService(name)
		if err != nil {
			return err
		}
		defer added.Client.Close()
		facts, err := gather(ctx, o, added, gatherAdded)
		services[1+i] = doctor.ServiceFacts{Name: name, Facts: facts}
		return err
	})
	if err != nil {
		return nil, err
	}
	return doctor.ExamineServices(slices.DeleteFunc(services, func(service doctor.ServiceFacts) bool { return service.Facts == nil })), nil
}

// drawFindings adds a row for each finding. Of the subjects of a service that are in order, it shows only the ring and the nodes.
func drawFindings(t *output.Table, findings []doctor.Finding) {
	for _, finding := range findings {
		subject := subjectOf(finding)
		if finding.Service != "" {
			subject = finding.Service + ": " + subject
		}
		isPlain := finding.Level == doctor.OK && finding.Do == "" && finding.Check != "ring" && finding.Check != "nodes"
		if finding.Service == "" || !isPlain {
			t.Add(finding.Level, subject, output.DescribeFinding(finding))
		}
	}
}
