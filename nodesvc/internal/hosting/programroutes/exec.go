package programroutes

import (
	"context"
	"io"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey"
	"github.com/stead-io/stead/nodesvc/internal/hosting/shell"
)

// execInKey runs a command, and streams its output as lines of api.ExecEvent.
func (s Routes) execInKey(w http.ResponseWriter, r *http.Request, key []byte) (string, error) {
	var request api.Exec
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, shell.RequestMax))
	if err != nil {
		return "", api.NewProblem(api.CodeTooLarge, "cannot read the request: %v", err)
	}
	if problem := api.DecodeStrict(body, &request); problem != nil {
		return "", problem
	}
	return "", shell.Exec(r.Context(), w, request, s.runIn(key, r))
}

func (s Routes) shellInKey(w http.ResponseWriter, r *http.Request, key []byte) (string, error) {
	return "", shell.Serve(w, r, s.runIn(key, r))
}

func (s Routes) runIn(key []byte, r *http.Request) shell.Run {
	return func(ctx context.Context, command perkey.Command) (int, error) {
		status, err := s.Programs.Commands.Exec(ctx, key, command)
		s.Responder.Logger.Info("an operator's command for a key", "key", string(key), "command", api.Truncate(command.Argv[0]), "status", status, "error", err,
			"actor", api.Truncate(r.Header.Get(api.HeaderActor)))
		return status, err
	}
}
