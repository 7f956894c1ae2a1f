package main

import (
	"net/http"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/keyclient"
	"github.com/stead-io/stead/internal/site"
	"github.com/stead-io/stead/internal/slotclient"
	"github.com/stead-io/stead/nodesvc/sidecar"
)

const keysCreateLong = `Create keys in a cluster whose nodes run "stead sidecar --per-key". Each begins with the files of the sidecars' --template, or
with none. Its program starts at its first request. A key that exists stays as it is, and the exit code is 1.`

func keysCreateCommand(o *clientFlags) *cobra.Command {
	var f keySettingFlags
	create := &cobra.Command{Use: "create KEY...", Short: "Create keys that get a program each", Long: keysCreateLong, Args: cobra.MinimumNArgs(1)}
	f.add(create.Flags(), false)
	create.Flags().BoolVar(&f.asked.Force, "force", false, "create keys even if a file of the template has the path of the template, or of another key's directory")
	create.RunE = o.withKeys(func(s *clientCommand, keys keyclient.Client, args []string) error {
		s.warnOfUnreachable(keys.Nodes.View().Settings, args)
		request := slotclient.Request{Method: http.MethodPut, Target: sidecar.KeyPath}
		switch hasSettings, err := f.read(create); {
		case err != nil:
			return err
		case hasSettings:
			return f.send(s, keys, http.MethodPut, args)
		case f.asked.Force:
			request.Target += "?force=true"
		}
		return s.changeKeys(keys, request, args)
	})
	return create
}

// warnOfUnreachable does not refuse such keys, since a listed host can have any key.
func (s *clientCommand) warnOfUnreachable(settings api.Settings, keys []string) {
	for _, key := range keys {
		if checkKeys(key) != nil {
			continue
		}
		if reason := site.WhyUnreachable(settings, []byte(key)); reason != "" {
			s.say("warning: %s, or give it a host with stead domains add", reason)
		}
	}
}
