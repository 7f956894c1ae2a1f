package keys

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/tokens"
)

// needsSignUp reports whether only the members can create the keys. Otherwise the command asks the nodes, which take more settings and any
// name.
func needsSignUp(o *connection.Flags, s *connection.Session) (bool, error) {
	isGiven := s.Command.Flags().Changed
	if isGiven("host") || slices.ContainsFunc(limitNames, isGiven) {
		return true, nil
	}
	token, err := o.Token(connection.WarningsOf(s.Command))
	if err != nil || token == nil || !strings.HasPrefix(token(), tokens.SecretPrefix) {
		return false, err
	}
	caller, err := s.Client.Whoami(s.Context()) // it may also have an operator's certificate
	return caller.Role == string(transport.RoleTenants), err
}

// signedUpKey is an element of the command's JSON. It has the fields that a key from a node has.
type signedUpKey struct {
	api.KeyCreated
	Result string `json:"result"`
}

func (f *keysCreateFlags) signUp(s *connection.Session, keys []string) error {
	asked, err := f.creation(s, keys)
	if err != nil {
		return err
	}
	created, failure := signUpEach(s, asked, keys)
	err = s.Out.Print(map[string]any{"keys": created}, func(t *output.Table) {
		for _, key := range created {
			t.Add(key.Result, output.PrintableKey(key.Key), strings.Join(key.Hosts, " "))
		}
	})
	for _, key := range created {
		if key.Note != "" && !s.Out.JSON {
			s.Out.Say("note: %s", key.Note)
		}
	}
	return errors.Join(failure, err)
}

// creation returns the request for each of some keys, without the key.
func (f *keysCreateFlags) creation(s *connection.Session, keys []string) (api.KeyCreation, error) {
	isGiven := s.Command.Flags().Changed
	isForOneKey := len(f.hosts) > 0 || s.HasIdempotencyKey || isGiven("check-change")
	if isForOneKey && len(keys) > 1 {
		return api.KeyCreation{}, exit.Usage("--host, --idempotency-key and --check-change are for one key; each host needs its own --host")
	}
	if flag := f.notInSignUp(isGiven); flag != "" {
		return api.KeyCreation{}, exit.Usage("%s does not work together with --host, a limit, or a token of the role tenants", flag)
	}
	limits, err := f.limits.change(isGiven)
	if err != nil {
		return api.KeyCreation{}, err
	}
	if _, err := f.settings.read(s.Command); err != nil {
		return api.KeyCreation{}, err
	}
	asked := api.KeyCreation{Program: f.settings.program, Env: f.settings.asked.Env, Limits: limits.Apply(api.Limits{}), Hosts: f.hosts}
	return asked, errors.Join(cli.CheckKeys(keys...), f.settings.check(s, keys))
}

// notInSignUp returns a flag that the request has no field for, or "".
func (f *keysCreateFlags) notInSignUp(isGiven func(flag string) bool) string {
	switch settings := &f.settings; {
	case settings.alwaysAwake:
		return "--always-awake"
	case settings.asked.Force:
		return "--force"
	case settings.release != 0:
		return "--release"
	case isGiven("settings"):
		return "--settings"
	case isGiven("program") && settings.program == "": // the key would get the default program
		return "--program ''"
	}
	return ""
}

// signUpEach returns the keys that it has created, also with an error. It goes on after a refusal, and stops after any other failure.
func signUpEach(s *connection.Session, asked api.KeyCreation, keys []string) ([]signedUpKey, error) {
	ctx, line := s.Context(), s.Out.Progress()
	defer line.End()
	created, failures := []signedUpKey{}, []error{}
	for i, key := range keys {
		if len(keys) > 1 && !s.Out.JSON {
			line.Draw(i, len(keys), fmt.Sprintf("%d of %s", i, output.Plural(len(keys), "key")))
		}
		asked.Key = api.EncodeKey([]byte(key))
		result, err := s.Client.CreateKey(ctx, asked)
		if err == nil {
			created = append(created, signedUpKey{result, "created"})
			continue
		}
		failures = append(failures, fmt.Errorf("key %q: %w", key, err))
		problem, isProblem := errors.AsType[*api.Problem](err)
		isRefusal := isProblem && problem.Status < http.StatusInternalServerError
		if left := len(keys) - i - 1; left > 0 && !isRefusal {
			return created, errors.Join(append(failures, fmt.Errorf("not tried: %s", output.Plural(left, "key")), context.Cause(ctx))...)
		}
	}
	return created, errors.Join(failures...)
}
