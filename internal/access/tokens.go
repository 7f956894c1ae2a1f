package access

import (
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/textfile"
)

// Limits of a token file.
const (
	// Limit (security): the fewest characters of a token in a member's --token-file.
	tokenLengthMin = 16
	// Limit (security): the tokens in a member's --token-file.
	tokensMax     = 1000
	fileMax       = 1 << 20 // bytes
	holderNameMax = 64
)

// errEmpty refuses an empty file. It is probably still being written, or was truncated because the disk is full, and would lock
// every client out. A file without tokens must contain a comment.
var errEmpty = errors.New("it is empty; if no client is to have a token, write a comment")

const digestPrefix = "sha256:"

// Tokens are the tokens of a file, which is read again when it changes. Only their digests are kept in memory.
type Tokens struct {
	loaded *durable.Reloading[[]token]
}

type token struct {
	digest [sha256.Size]byte
	holder transport.Identity
}

// LoadTokens reads a file with lines "ROLE NAME TOKEN", after which # can begin a comment. Instead of a token there can be "sha256:" and its digest in hex. It logs when
// a changed file is used, and when it cannot be. The NAME of a node is SERVICE/ID, or only ID in the first service.
func LoadTokens(path string, logger *slog.Logger) (*Tokens, error) {
	read := func() (*[]token, error) {
		content, err := readFile(path)
		if err != nil {
			return nil, err
		}
		tokens, err := parse(content)
		if err != nil {
			return nil, fmt.Errorf("cannot read the tokens in %s: %w", path, err)
		}
		return &tokens, nil
	}
	loaded, err := durable.NewReloading([]string{path}, read, func(err error) {
		if err != nil {
			logger.Warn("cannot use the changed token file; the previous tokens stay valid", "error", err)
			return
		}
		logger.Info("using the changed token file")
	})
	if err != nil {
		return nil, err
	}
	return &Tokens{loaded}, nil
}

func readFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("cannot read the token file: %w", err)
	}
	if info.Size() > fileMax {
		return nil, fmt.Errorf("the token file %s is larger than %d bytes", path, fileMax)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("cannot read the token file: %w", err)
	}
	return content, nil
}

// parse reads a token file. Its errors name line numbers and never quote the file.
func parse(content []byte) ([]token, error) {
	content, err := textfile.Decode(content)
	if err != nil {
		return nil, err
	}
	if len(bytes.TrimSpace(content)) == 0 {
		return nil, errEmpty
	}
	tokens := []token{}
	seen := make(map[[sha256.Size]byte]bool)
	number := 0
	for line := range bytes.Lines(content) {
		number++
		fields := strings.Fields(string(line))
		if len(fields) == 0 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		parsed, err := parseLine(fields)
		if err == nil && seen[parsed.digest] {
			err = errors.New("an earlier line has the same token")
		}
		if err == nil && len(tokens) == tokensMax {
			err = fmt.Errorf("there are more than %d tokens", tokensMax)
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", number, err)
		}
		seen[parsed.digest] = true
		tokens = append(tokens, parsed)
	}
	return tokens, nil
}

func parseLine(fields []string) (token, error) {
	if len(fields) > 3 && strings.HasPrefix(fields[3], "#") { // a comment; the token itself can begin with #
		fields = fields[:3]
	}
	if len(fields) != 3 {
		return token{}, errors.New("it is not ROLE NAME TOKEN")
	}
	role, err := transport.ParseRole(fields[0])
	if err != nil || role == transport.RoleMember {
		return token{}, errors.New("the role must be operator, read-only, node or proxy")
	}
	holder := transport.NewIdentity(role, fields[1])
	if hasService := holder.Name != fields[1]; hasService && api.ValidateServiceName(holder.Service) != nil {
		return token{}, errors.New("the name of a node is ID, or SERVICE/ID")
	}
	if err := checkHolder(holder); err != nil {
		return token{}, err
	}
	digest, err := digestOf(fields[2])
	return token{digest, holder}, err
}

// checkHolder checks a name. Its error does not quote it: if the columns are in the wrong order, the name is the token.
func checkHolder(holder transport.Identity) error {
	var invalid bool
	switch {
	case holder.Name == AnyName && (holder.Role == transport.RoleNode || holder.Role == transport.RoleProxy):
	case holder.Role == transport.RoleNode:
		invalid = api.NodeID(holder.Name).Validate() != nil
	case holder.Role == transport.RoleProxy:
		invalid = api.ProxyID(holder.Name).Validate() != nil
	default:
		invalid = len(holder.Name) > holderNameMax || strings.ContainsFunc(holder.Name, func(c rune) bool { return c < ' ' || c > '~' })
	}
	if invalid {
		return errors.New("the name is not valid for that role")
	}
	return nil
}

func digestOf(text string) (digest [sha256.Size]byte, err error) {
	if written, found := strings.CutPrefix(text, digestPrefix); found {
		raw, err := hex.DecodeString(written)
		if err != nil || len(raw) != sha256.Size {
			return digest, errors.New("sha256: must be followed by 64 hex digits")
		}
		return [sha256.Size]byte(raw), nil
	}
	if len(text) < tokenLengthMin {
		return digest, fmt.Errorf("the token is shorter than %d characters", tokenLengthMin)
	}
	return sha256.Sum256([]byte(text)), nil
}

// Lookup returns the client that a token belongs to. It compares all tokens, so that the time it takes does not depend on the match.
func (t *Tokens) Lookup(text string) (holder transport.Identity, known bool) {
	digest := sha256.Sum256([]byte(text))
	for _, token := range *t.loaded.Get() {
		if subtle.ConstantTimeCompare(token.digest[:], digest[:]) == 1 {
			holder, known = token.holder, true
		}
	}
	return holder, known
}
