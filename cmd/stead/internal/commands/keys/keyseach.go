package keys

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/commands/jobs"
)

const keysEachLong = `Have the cluster send a request to the service for each key that has state, for example to migrate its schema. {key} in the path
stands for the key. The cluster runs the job and remembers it, so it survives this command, failovers and moves. Keys that are
created meanwhile get the request too.

Each key gets the request at least once, so the service must be able to handle it twice. A key has succeeded if the response
has a status 2xx within a minute.

The command waits for the job's end. Its exit code is 0 only if every key has succeeded, or with --first, those keys have.
Ctrl-C leaves the job running: see stead jobs.

The key is percent-encoded in the path. If a key rule expects it in a header, cookie or host, the request has it there. Stead does not
replace {key} in --data or -H. The header Stead-Job has the job's number. A key fails if it is suspended, or if three attempts get no
response. A slot that no node serves makes the job wait. With --per-key, a program that the job has woken stops right after its response.

The job looks for new keys up to five times, and then reports the time before which it has covered all keys. It brings no deleted key
back, but it fails if a key from --file is deleted. A key that is replaced by a copy or from the archive gets the request again. After
"stead restore" or "stead import --replace", start a new job.

Jobs need --state managed or hooks. With hooks, and for a Go service without nodesvc.Keyed, name the keys with --file.`

const keysEachExample = `  stead keys each POST '/t/{key}/migrate' --first 5
  stead keys each POST '/t/{key}/plan' --data '{"plan":"pro"}' --file keys.txt --rate 50/s`

// eachFlags are the flags of keys each.
type eachFlags struct {
	options            jobs.OptionFlags
	headers            []string
	data, file, prefix string
	first              int64
	isHex, noWait      bool
}

var eachFlagGroups = []cli.FlagGroup{
	{Title: "Flags for the request", Names: "data header"},
	{Title: "Flags for the keys", Names: "file prefix hex"},
	{Title: "Flags for the job", Names: "first rate max-failures no-wait"},
}

func keysEachCommand(o *connection.Flags) *cobra.Command {
	var f eachFlags
	command := &cobra.Command{
		Use: "each METHOD PATH", Short: "Send a request to each key, as a job", Long: keysEachLong, Example: keysEachExample,
		Args: cobra.ExactArgs(2), RunE: o.Run(f.run),
	}
	flags := command.Flags()
	flags.StringVarP(&f.data, "data", "d", "", "`body` of the request, or @FILE; a JSON object or array gets the type application/json")
	flags.StringArrayVarP(&f.headers, "header", "H", nil, "header `line` of the request")
	flags.StringVar(&f.file, "file", "", "only the keys in this `file`, one on each line, also if they have no state; -: stdin")
	flags.StringVar(&f.prefix, "prefix", "", "only the keys that begin with this `text`")
	flags.BoolVar(&f.isHex, "hex", false, "the keys in the file, or the prefix, are in hex")
	flags.Int64Var(&f.first, "first", 0, "pause the job after this `number` of keys")
	flags.BoolVar(&f.noWait, "no-wait", false, "do not wait for the job's end")
	cli.NameSetting(flags, "no-wait", "detach")
	f.options.Add(flags, api.JobMaxFailures)
	cli.GroupFlags(command, eachFlagGroups...)
	return o.ListsKeys(command)
}

func (f *eachFlags) run(s *connection.Session, args []string) error {
	request, err := f.newJob(s, args[0], args[1])
	if err != nil {
		return err
	}
	var list jobs.KeyList
	if s.Command.Flags().Changed("file") {
		if list, err = jobs.ReadKeyList(s, f.file, f.isHex); err != nil {
			return err
		}
	}
	request.Listed = int64(len(list.Keys))
	if problem := request.Validate(); problem != nil {
		return exit.AsUsage(problem)
	}
	job, err := s.Client.CreateJob(s.Context(), request)
	if err != nil {
		return err
	}
	s.Command.SetContext(client.WithIfMatch(client.WithIdempotencyKey(s.Context(), ""), 0)) // they were for that write
	if job.Status == api.JobPreparing {
		if job, err = list.Start(s, job); err != nil {
			return err
		}
	}
	if f.noWait {
		s.Out.Say("job %d has started; to wait for it: stead jobs wait %d", job.ID, job.ID)
		return jobs.Print(s.Out, job, job)
	}
	s.Out.Say("job %d has started", job.ID)
	return jobs.Await(s, job.ID)
}

func (f *eachFlags) newJob(s *connection.Session, method, path string) (job api.NewJob, err error) {
	flags := s.Command.Flags()
	switch {
	case flags.Changed("first") && f.first < 1:
		return job, exit.Usage("--first is at least 1")
	case flags.Changed("prefix") && (f.prefix == "" || flags.Changed("file")):
		return job, exit.Usage("--prefix needs a text, and cannot be combined with --file")
	case f.file == "-" && f.data == "@-":
		return job, exit.Usage("only one of --file and --data can be read from stdin")
	}
	prefix, err := cli.ParseKey(f.prefix, f.isHex)
	if err != nil {
		return job, err
	}
	job = api.NewJob{Request: api.JobRequest{Method: strings.ToUpper(method), Path: path}, Prefix: api.EncodeKey(prefix), First: f.first}
	if job.JobOptions, err = f.options.Options(flags); err != nil {
		return job, err
	}
	body, err := f.body(s.Command.InOrStdin())
	if err != nil {
		return job, err
	}
	if utf8.Valid(body) {
		job.Request.Body = string(body)
	} else {
		job.Request.Data = body
	}
	job.Request.Headers, err = f.headersFor(body)
	return job, err
}

// body reads one byte more than a body may have, so that a longer one is refused.
func (f *eachFlags) body(stdin io.Reader) ([]byte, error) {
	path, isFile := strings.CutPrefix(f.data, "@")
	if !isFile {
		return []byte(f.data), nil
	}
	file, err := cli.OpenOrStdin(path, stdin)
	if err != nil {
		return nil, fmt.Errorf("cannot read the body: %w", err)
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, api.AlarmBodyMax+1))
}

func (f *eachFlags) headersFor(body []byte) (map[string]string, error) {
	headers := make(map[string]string)
	for _, line := range f.headers {
		name, value, hasValue := strings.Cut(line, ":")
		name = http.CanonicalHeaderKey(name)
		if _, isRepeated := headers[name]; !hasValue || isRepeated || !utf8.ValidString(line) {
			return nil, exit.Usage("header %q is not NAME: VALUE, or its name is given twice", line)
		}
		headers[name] = strings.TrimSpace(value)
	}
	if text := strings.TrimSpace(string(body)); json.Valid(body) && strings.ContainsAny(text[:1], "{[") {
		headers["Content-Type"] = cmp.Or(headers["Content-Type"], api.TypeJSON)
	}
	return headers, nil
}
