package dev

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// foundingName is the file in the data directory that has the cluster's Service.FoundingFlags. Clusters of earlier releases lack it.
const foundingName = "founding-flags"

// withFoundingFlags returns Service.PerKey after the flags with which the cluster was founded, so that it overrides them.
func withFoundingFlags(config Config) ([]string, error) {
	if config.Service.PerKey == nil {
		return nil, nil
	}
	members, err := foundedMembers(config.DataDir)
	if err != nil {
		return nil, err
	}
	path := filepath.Join(config.DataDir, foundingName)
	if len(members) == 0 {
		line := strings.Join(slices.Concat(config.Service.FoundingFlags, config.Service.WeakerIsolation), " ") + "\n"
		if err := os.WriteFile(path, []byte(line), 0o600); err != nil {
			return nil, fmt.Errorf("cannot save the flags of the new cluster: %w", err)
		}
	}
	saved, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return config.Service.PerKey, nil
	} else if err != nil {
		return nil, fmt.Errorf("cannot read the flags of the cluster: %w", err)
	}
	return append(withIsolation(config, strings.Fields(string(saved))), config.Service.PerKey...), nil
}

// withIsolation completes the saved flags for this machine, and says at each start if programs lack the default isolation.
func withIsolation(config Config, saved []string) []string {
	isWeaker := slices.Contains(saved, "--confine") || slices.Contains(saved, "--no-isolation")
	switch lack := config.Service.IsolationLack; {
	case lack != "":
		fmt.Fprintln(config.Output, lack)
	case isWeaker:
		fmt.Fprintln(config.Output, "the cluster keeps the weaker isolation of its first start; for the default one, use a new --data-dir")
	}
	if isWeaker {
		return saved
	}
	return append(saved, config.Service.WeakerIsolation...)
}

// foundedMembers returns a file of each member that has run in a data directory.
func foundedMembers(dir string) ([]string, error) {
	return filepath.Glob(filepath.Join(dir, "c*", "member.json"))
}
