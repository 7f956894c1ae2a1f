package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/stead-io/stead/internal/assignments"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/textfile"
)

// credentialsSizeMax is how many bytes a file with credentials can have.
const credentialsSizeMax = 64 << 10

// Names of credentials, in the environment and in a file.
const (
	nameID     = "AWS_ACCESS_KEY_ID"
	nameSecret = "AWS_SECRET_ACCESS_KEY"
	nameToken  = "AWS_SESSION_TOKEN"
)

// CheckCredentials returns an error if the options contradict each other, or name a file that has no credentials.
func (o Options) CheckCredentials() (err error) {
	switch {
	case o.CredentialsFile != "" && o.UsesMetadata:
		return errors.New("the bucket's credentials come from a file or from the metadata service, not from both")
	case o.CredentialsFile != "":
		_, err = credentialsFile(o.CredentialsFile).Retrieve()
	}
	return err
}

func (o Options) credentials() (*credentials.Credentials, error) {
	switch {
	case o.CredentialsFile != "":
		return credentials.New(credentialsFile(o.CredentialsFile)), nil
	case o.UsesMetadata:
		return credentials.New(&credentials.IAM{Client: &http.Client{Timeout: stallMax}}), nil
	}
	value, err := credentialsIn(os.Getenv)
	if err != nil {
		return nil, fmt.Errorf("there are no credentials for the bucket: start with --archive-credentials-file or "+
			"--archive-metadata-credentials, or set %s and %s", nameID, nameSecret)
	}
	return credentials.New(&credentials.Static{Value: value}), nil
}

func credentialsIn(lookUp func(name string) string) (credentials.Value, error) {
	get := func(name string) string { return strings.TrimSpace(lookUp(name)) }
	for _, name := range []string{nameID, nameSecret} {
		if get(name) == "" {
			return credentials.Value{}, fmt.Errorf("it has no line that sets %s", name)
		}
	}
	return credentials.Value{
		AccessKeyID: get(nameID), SecretAccessKey: get(nameSecret), SessionToken: get(nameToken), SignerType: credentials.SignatureV4,
	}, nil
}

// credentialsFile is a credentials.Provider that reads a file for each request, so that the file can be replaced at any time.
type credentialsFile string

func (f credentialsFile) IsExpired() bool { return true }

func (f credentialsFile) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return f.Retrieve()
}

func (f credentialsFile) Retrieve() (value credentials.Value, err error) {
	text, err := f.read()
	if err == nil {
		value, err = parseCredentials(text, cmp.Or(os.Getenv("AWS_PROFILE"), "default"))
	}
	if err != nil { // without %w: a missing file is not a missing object
		return value, fmt.Errorf("cannot read the bucket's credentials in %s: %v", string(f), err)
	}
	return value, nil
}

func (f credentialsFile) read() (string, error) {
	if err := durable.CheckRegular(string(f)); err != nil {
		return "", err
	}
	file, err := os.Open(string(f))
	if err != nil {
		return "", errors.Unwrap(err)
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(file), credentialsSizeMax+1))
	if len(text) > credentialsSizeMax {
		return "", fmt.Errorf("it has more than %d bytes", credentialsSizeMax)
	}
	return string(text), err
}

// parseCredentials reads lines NAME=VALUE as in a shell, or the sections of Amazon's shared credentials file, which has the same names in
// lower case. Of these it takes the profile's. Errors quote nothing of the text.
//
// The reader of minio is not used: it runs the program that credential_process names, and reads neither UTF-16 nor the lines of a shell.
func parseCredentials(text, profile string) (credentials.Value, error) {
	sections := make(map[string]map[string]string)
	for a, err := range assignments.Credentials.Parse(text) {
		if err != nil {
			continue
		}
		section := strings.TrimPrefix(a.Section, "profile ")
		if sections[section] == nil {
			sections[section] = make(map[string]string)
		}
		sections[section][strings.ToUpper(a.Name)] = a.Value
	}
	settings := sections[profile]
	if settings == nil {
		settings = sections[""]
	}
	if settings == nil && len(sections) > 0 {
		return credentials.Value{}, fmt.Errorf("it has no section [%s]; AWS_PROFILE selects another", profile)
	}
	return credentialsIn(func(name string) string { return settings[name] })
}
