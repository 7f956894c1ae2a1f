package deploy

import (
	"context"
	"os/exec"
	"strings"
	"unicode"

	"github.com/stead-io/stead/api"
)

// LastCommit returns the hash and the subject of the last commit of git in a directory, as the message of a release. It is empty if there is none.
func LastCommit(ctx context.Context, dir string) string {
	output, _ := exec.CommandContext(ctx, "git", "-C", dir, "log", "-1", "--no-show-signature", "--format=%h %s").Output()
	line := strings.Join(strings.FieldsFunc(string(output), unicode.IsControl), " ")
	return strings.ToValidUTF8(line[:min(len(line), api.ReleaseMessageMax)], "")
}
