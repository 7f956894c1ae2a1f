package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
)

const keysEachLong = `Have the cluster send a request to the service for each key that has state, for example to migrate its schema. {key} in the path
stands for the key. The cluster runs the job and remembers it, so it survives this command, failovers and moves. Keys that are
created meanwhile get the request too.

Each key gets the request at least once, so the service must be able to handle it twice. A key has succeeded if the response
has a status 2xx within a minute.

The command waits for the job's end. Its exit code is 0 only if every key has succeeded, or with --first, those keys have.
Ctrl-C leaves the job running: see stead jobs.`

const keysEachExample = `  stead keys each POST '/t/{key}/migrate' --first 5
  stead keys each POST '/t/{key}/plan' --data '{"plan":"pro"}' --file keys.txt --rate 50/s`

// eachFlags are the flags of keys each.
type eachFlags struct {
	options            jobOptionFlags
	headers            []string
	data, file, prefix string
	first              int64
	isHex, noWait      bool
}

var eachFlagGroups = []flagGroup{
	{"Flags for the request", "data header"},
	{"Flags for the keys", "file prefix hex"},
	{"Flags for the job", "first rate max-failures no-wait"},
}

func keysEachCommand(o *clientFlags) *cobra.Command {
	var f eachFlags
	command := &cobra.Command{
		Use: "each METHOD PATH", Short: "Send a request to each key, as a job", Long: keysEachLong, Example: keysEachExample,
		Args: cobra.ExactArgs(2), RunE: o.run(f.run),
	}
	flags := command.Flags()
	flags.StringVarP(&f.data, "data", "d", "", "`body` of the request, or @FILE; a JSON object or array gets the type application/json")
	flags.StringArrayVarP(&f.headers, "header", "H", nil, "header `line` of the request")
	flags.StringVar(&f.file, "file", "", "only the keys in this `file`, one on each line, also if they have no state; -: stdin")
	flags.StringVar(&f.prefix, "prefix", "", "only the keys that begin with this `text`")
	flags.BoolVar(&f.isHex, "hex", false, "the keys in the file, or the prefix, are in hex")
	flags.Int64Var(&f.first, "first", 0, "pause the job after this `number` of keys")
	flags.BoolVar(&f.noWait, "no-wait", false, "do not wait for the job's end")
	nameSetting(flags, "no-wait", "detach")
	f.options.add(flags, api.JobMaxFailures)
	groupFlags(command, eachFlagGroups...)
	return o.listsKeys(command)
}

func (f *eachFlags) run(s *clientCommand, args []string) error {
	request, err := f.newJob(s, args[0], args[1])
	if err != nil {
		return err
	}
	var list keyList
	if s.command.Flags().Changed("file") {
		if list, err = readKeyList(s, f.file, f.isHex); err != nil {
			return err
		}
	}
	request.Listed = int64(len(list.keys))
	if problem := request.Validate(); problem != nil {
		return usageError{problem}
	}
	job, err := s.Client.CreateJob(s.Context(), request)
	if err != nil {
		return err
	}
	s.command.SetContext(client.WithIfMatch(client.WithIdempotencyKey(s.Context(), ""), 0)) // they were for that write
	if job.Status == api.JobPreparing {
		if job, err = list.start(s, job); err != nil {
			return err
		}
	}
	if f.noWait {
		s.out.say("job %d has started; to wait for it: stead jobs wait %d", job.ID, job.ID)
		return printJobs(s.out, job, job)
	}
	s.out.say("job %d has started", job.ID)
	return awaitJob(s, job.ID)
}

func (f *eachFlags) newJob(s *clientCommand, method, path string) (job api.NewJob, err error) {
	flags := s.command.Flags()
	switch {
	case flags.Changed("first") && f.first < 1:
		return job, usage("--first is at least 1")
	case flags.Changed("prefix") && (f.prefix == "" || flags.Changed("file")):
		return job, usage("--prefix needs a text, and cannot be combined with --file")
	case f.file == "-" && f.data == "@-":
		return job, usage("only one of --file and --data can be read from stdin")
	}
	prefix, err := parseKey(f.prefix, f.isHex)
	if err != nil {
		return job, err
	}
	job = api.NewJob{Request: api.JobRequest{Method: strings.ToUpper(method), Path: path}, Prefix: api.EncodeKey(prefix), First: f.first}
	if job.JobOptions, err = f.options.options(flags); err != nil {
		return job, err
	}
	body, err := f.body(s.command.InOrStdin())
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
	file, err := openOrStdin(path, stdin)
	if err != nil {
		return nil, fmt.Errorf("cannot read the body: %w", err)
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, api.AlarmBodyMax+1))
}

func openOrStdin(path string, stdin io.Reader) (io.ReadCloser, error) {
	if path == "-" {
		return io.NopCloser(stdin), nil
	}
	return os.Open(path)
}

func (f *eachFlags) headersFor(body []byte) (map[string]string, error) {
	headers := make(map[string]string)
	for _, line := range f.headers {
		name, value, hasValue := strings.Cut(line, ":")
		name = http.CanonicalHeaderKey(name)
		if _, isRepeated := headers[name]; !hasValue || isRepeated || !utf8.ValidString(line) {
			return nil, usage("header %q is not NAME: VALUE, or its name is given twice", line)
		}
		headers[name] = strings.TrimSpace(value)
	}
	if text := strings.TrimSpace(string(body)); json.Valid(body) && strings.ContainsAny(text[:1], "{[") {
		headers["Content-Type"] = cmp.Or(headers["Content-Type"], api.TypeJSON)
	}
	return headers, nil
}

// jobOptionFlags are the flags for api.JobOptions.
type jobOptionFlags struct {
	rate        string
	maxFailures int64
}

func (f *jobOptionFlags) add(flags *pflag.FlagSet, maxFailures int64) {
	flags.StringVar(&f.rate, "rate", "", "at most this many `requests` in the whole cluster, such as 50/s, 600/m or 1000/h; none: no limit")
	flags.Int64Var(&f.maxFailures, "max-failures", maxFailures,
		"pause the job when more than this `number` of keys have failed; a higher one also lets more keys run at a time")
}

// options returns what the flags set.
func (f *jobOptionFlags) options(flags *pflag.FlagSet) (options api.JobOptions, err error) {
	if flags.Changed("max-failures") {
		options.MaxFailures = &f.maxFailures
	}
	if flags.Changed("rate") {
		options.Rate = new(float64)
		if *options.Rate, err = parseJobRate(f.rate); err != nil {
			return options, err
		}
	}
	if problem := options.Validate(); problem != nil {
		return options, usageError{problem}
	}
	return options, nil
}

// parseJobRate returns requests per second. A number without a unit is that.
func parseJobRate(text string) (float64, error) {
	if text == "none" {
		return 0, nil
	}
	number, unit, hasUnit := strings.Cut(text, "/")
	per := map[string]time.Duration{"s": time.Second, "m": time.Minute, "h": time.Hour}[unit]
	if !hasUnit {
		per = time.Second
	}
	count, err := strconv.ParseFloat(number, 64)
	if err != nil || per == 0 || !(count > 0) {
		return 0, usage("--rate is a number above 0 with /s, /m or /h, or none; not %q", text)
	}
	return count / per.Seconds(), nil
}
