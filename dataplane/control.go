package dataplane

import (
	"context"
	"log/slog"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/internal/routing"
)

// control is the part of the control plane's API that a proxy uses.
type control interface {
	routing.Control
	ProxyBeat(context.Context, api.ProxyID, api.ProxyBeat) (api.ProxyBeatResponse, error)
	PassCaches(context.Context, api.ProxyID, api.PassedCaches) (api.PassedCachesResponse, error)
	DomainUpdate(context.Context, api.ProxyID, api.Version) (api.DomainUpdate, error)
	Relay(context.Context, client.RelayedRequest) (client.RelayedResponse, error)
	Services(context.Context) (api.ServiceList, error)
	// ForAdded returns the API of an added service.
	ForAdded(api.Service, *slog.Logger) (control, error)
	ExpectRing(api.Version)
	Close()
}

// memberClient is the control of a real cluster.
type memberClient struct{ *client.Client }

// ForAdded implements control.
func (c memberClient) ForAdded(added api.Service, logger *slog.Logger) (control, error) {
	other, err := c.FollowService(added, slog.New(withoutWarnings{logger.Handler()}))
	return memberClient{other}, err
}

// withoutWarnings logs warnings as information. The client of the first service warns of members that fail, and that of an added one also
// fails when an operator removes its service.
type withoutWarnings struct{ slog.Handler }

func (h withoutWarnings) Handle(ctx context.Context, record slog.Record) error {
	record.Level = min(record.Level, slog.LevelInfo)
	if !h.Enabled(ctx, record.Level) {
		return nil
	}
	return h.Handler.Handle(ctx, record)
}

func (h withoutWarnings) WithAttrs(attrs []slog.Attr) slog.Handler {
	return withoutWarnings{h.Handler.WithAttrs(attrs)}
}
