package main

import (
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/explain"
)

// explainFlags describe a request.
type explainFlags struct {
	headers []string
	data    string
	cookie  string // in which proxies store the keys of clients without one
}

func explainCommand() *cobra.Command {
	var f explainFlags
	command := &cobra.Command{
		Use:   "explain [-H 'NAME: VALUE']... [-d BODY] [METHOD] TARGET",
		Short: "Show to which node a request would go, and why",
		Long: `Show to which node a request would go, and why: the rule that finds its key, the slot of the key, and the node
that holds the slot. The request is parsed as in a proxy. Rules and ring are the current ones of the control plane.`,
		Example: `  stead explain -H 'X-Shard-Key: acme' GET /x
  stead explain -H 'Content-Type: application/json' -d '{"user":{"id":7}}' POST /x`,
		Args: cobra.RangeArgs(1, 2),
	}
	o := newOperator(command)
	command.Flags().StringArrayVarP(&f.headers, "header", "H", nil, "header `line` of the request")
	command.Flags().StringVarP(&f.data, "data", "d", "", "`body` of the request")
	command.Flags().StringVar(&f.cookie, "sticky-cookie", api.KeyCookie, "`name` of the proxies' sticky cookie")
	command.RunE = o.run(func(s *clientCommand, args []string) error {
		method, target := "GET", args[len(args)-1]
		if len(args) == 2 {
			method = args[0]
		}
		return explainRequest(s, method, target, f)
	})
	return command
}

func explainRequest(s *clientCommand, method, target string, f explainFlags) error {
	for _, line := range f.headers {
		if !strings.Contains(line, ":") {
			return usage("header %q is not NAME: VALUE", line)
		}
	}
	request, err := explain.Parse(method, target, f.headers, len(f.data))
	if err != nil {
		return err
	}
	view, err := s.Client.Ring(s.Context())
	if err != nil {
		return err
	}
	hostKey, err := keyOfHost(s, string(request.Host))
	if err != nil {
		return err
	}
	found, err := explain.WithHostKey(view, request, []byte(f.data), f.cookie, hostKey)
	if err != nil {
		return err
	}
	return s.out.print(found, func(t *table) {
		if found.Rule == "" {
			t.add("why", found.Why)
			return
		}
		t.add("rule", found.Rule)
		t.add("key", quotedKey(found.Location))
		t.add("hex", found.KeyHex)
		t.add("hash", found.Hash)
		t.add("slot", found.Slot)
		t.add("epoch", found.Epoch)
		t.add("ring", found.Version)
		addReplicas(t, found.Location)
		t.add("why", found.Why)
	})
}

func quotedKey(location api.Location) string {
	key, _ := hex.DecodeString(location.KeyHex)
	return fmt.Sprintf("%q", key)
}
