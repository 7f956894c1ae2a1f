package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/tokens"
)

// needsSignUp reports whether only the members can create the keys. Otherwise the command asks the nodes, which take more settings and any
// name, also in a cluster below api.KeyCreationLevel.
func needsSignUp(o *clientFlags, s *clientCommand) (bool, error) {
	isGiven := s.command.Flags().Changed
	if isGiven("host") || slices.ContainsFunc(limitNames, isGiven) {
		return true, nil
	}
	token, err := o.token(warningsOf(s.command))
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

func (f *keysCreateFlags) signUp(s *clientCommand, keys []string) error {
	asked, err := f.creation(s, keys)
	if err != nil {
		return err
	}
	created, failure := signUpEach(s, asked, keys)
	err = s.out.print(map[string]any{"keys": created}, func(t *table) {
		for _, key := range created {
			t.add(key.Result, printableKey(key.Key), strings.Join(key.Hosts, " "))
		}
	})
	for _, key := range created {
		if key.Note != "" && !s.out.json {
			s.out.say("note: %s", key.Note)
		}
	}
	return errors.Join(failure, err)
}

// creation returns the request for each of some keys, without the key.
func (f *keysCreateFlags) creation(s *clientCommand, keys []string) (api.KeyCreation, error) {
	isGiven := s.command.Flags().Changed
	isForOneKey := len(f.hosts) > 0 || s.hasIdempotencyKey || isGiven("check-change")
	if isForOneKey && len(keys) > 1 {
		return api.KeyCreation{}, usage("--host, --idempotency-key and --check-change are for one key; each host needs its own --host")
	}
	if flag := f.notInSignUp(isGiven); flag != "" {
		return api.KeyCreation{}, usage("%s does not work together with --host, a limit, or a token of the role tenants", flag)
	}
	limits, err := f.limits.change(isGiven)
	if err != nil {
		return api.KeyCreation{}, err
	}
	if _, err := f.settings.read(s.command); err != nil {
		return api.KeyCreation{}, err
	}
	asked := api.KeyCreation{Program: f.settings.program, Env: f.settings.asked.Env, Limits: limits.Apply(api.Limits{}), Hosts: f.hosts}
	return asked, errors.Join(checkKeys(keys...), f.settings.check(s, keys))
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
func signUpEach(s *clientCommand, asked api.KeyCreation, keys []string) ([]signedUpKey, error) {
	ctx, line := s.Context(), s.out.progress()
	defer line.end()
	created, failures := []signedUpKey{}, []error{}
	for i, key := range keys {
		if len(keys) > 1 && !s.out.json {
			line.draw(i, len(keys), fmt.Sprintf("%d of %s", i, plural(len(keys), "key")))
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
			return created, errors.Join(append(failures, fmt.Errorf("not tried: %s", plural(left, "key")), context.Cause(ctx))...)
		}
	}
	return created, errors.Join(failures...)
}
