package backups

import (
	"fmt"
	"slices"

	"github.com/stead-io/stead/cmd/stead/internal/backup"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/scope"
)

// CheckService refuses a backup or an archive of an added service if the user has chosen no service. The first service may be empty, and
// would then take the state.
func CheckService(s *connection.Session, what, service string) error {
	if s.Service != "" || !scope.HasSeveral(s.Command) {
		return nil
	}
	cluster, err := s.Client.Cluster(s.Context())
	if err != nil || slices.Index(cluster.Services, service) < 1 {
		return err
	}
	return exit.WithAdvice(
		fmt.Errorf("the %s is of service %s, and without --service the command is for %s; nothing was changed", what, service, cluster.Settings.Service),
		"add --service "+service,
	)
}

// AdviceOf returns what to do about a refusal. Where there are several services, it does not advise to empty the members, which all share.
func AdviceOf(s *connection.Session, refusal *backup.Refusal) string {
	if !refusal.NeedsEmptyCluster() || !scope.HasSeveral(s.Command) {
		return refusal.Next
	}
	return "check --service; if it is right, add a new service with stead services add, start empty nodes for it, and choose that one"
}
