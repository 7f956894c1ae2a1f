package program

import (
	"os"
	"slices"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

// inherited are the variables that programs get from the sidecar. Others may be secrets.
var inherited = []string{
	"PATH", "LANG", "LANGUAGE", "LC_ALL", "LC_CTYPE", "TZ", "USER", "LOGNAME", "SSL_CERT_DIR", "SSL_CERT_FILE",
	"LD_LIBRARY_PATH", "NODE_PATH", "PYTHONPATH", "VIRTUAL_ENV",
}

// environment returns the variables of a program, except those of its recipe.
func (l *launcher) environment(p *Program, seen paths) (variables []string) {
	own := []string{"STEAD_KEY=" + api.EncodeKey(l.Key), "STEAD_SIDECAR=http://" + l.host.config.LocalPort + "/" + p.Token, process.Unbuffered}
	if p.image != nil {
		return slices.Concat(own, p.image.env)
	}
	for _, name := range inherited {
		if value, isSet := os.LookupEnv(name); isSet {
			variables = append(variables, name+"="+value)
		}
	}
	variables = append(variables, "DATA="+seen.data, "HOME="+seen.data, "TMPDIR="+seen.temporary)
	variables = append(variables, own...)
	if p.port != 0 {
		variables = append(variables, "PORT="+strconv.Itoa(p.port))
	}
	return variables
}
