package main

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
)

const keysUsageLong = `Print what a key, or each key, has used on each day in UTC, in a cluster whose nodes run "stead sidecar --per-key".

Nothing is counted twice. A planned move or stop loses nothing, and a killed node at most its last minute. Usage is kept
for 13 months, also that of deleted keys. Days on which a key has used nothing are left out. If a name has had several
owners, each has its own rows: the last column is the key's life, which "stead keys show" prints too.

If a slot does not respond, the command fails. Do not use what it has printed until then.`

var usageColumns = []string{"key", "day", "requests", "bytes_in", "bytes_out", "awake_seconds", "cpu_seconds", "stored_bytes", "life"}

// notText matches the encoded keys that a spreadsheet could take for a formula, a number, a date or a truth value.
var notText = regexp.MustCompile(`(?i)^([^a-z]|(true|false)$|(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*[-.]?[0-9][-.0-9]*$)`)

func keysUsageCommand(o *clientFlags) *cobra.Command {
	command := &cobra.Command{
		Use: "usage [KEY]", Short: "Print what keys have used on each day", Long: keysUsageLong,
		Example: "  stead keys usage acme\n  stead keys usage --month 2027-01 -o csv > usage.csv",
	}
	parse, flags := oneKeyCommand(command), command.Flags()
	command.Args = cobra.MaximumNArgs(1)
	month := flags.String("month", "", "the `month`, such as 2027-01 (default this one)")
	from := flags.String("from", "", "the first `day`, such as 2027-01-15 (default the first of the month)")
	to := flags.String("to", "", "the last `day` (default today)")
	output := flags.StringP("output", "o", outputTable, "table, json or csv")
	completeWords(command, "output", outputTable, outputJSON, outputCSV)
	command.RunE = o.run(func(s *clientCommand, args []string) (err error) {
		var query client.UsageQuery
		var problem *api.Problem
		if query.From, query.To, problem = api.UsageDays(url.Values{"month": {*month}, "from": {*from}, "to": {*to}}, time.Now()); problem != nil {
			return usage("%s", problem.Detail)
		}
		if len(args) > 0 {
			if query.Key, err = parse(s, args); err != nil {
				return err
			}
		}
		switch *output {
		case outputTable:
			return printUsageTable(s, query)
		case outputCSV, outputJSON:
			return streamUsage(s, query, *output == outputJSON)
		}
		return usage("--output is table, json or csv, not %q", *output)
	})
	return command
}

// eachUsage calls print for each day on which a life of a key has used something, with the numbers of usageColumns.
func eachUsage(s *clientCommand, query client.UsageQuery, print func(key, day string, numbers [6]float64, life api.Life) error) error {
	var days []string
	for day := query.From; !day.After(query.To); day = day.AddDate(0, 0, 1) {
		days = append(days, day.Format(time.DateOnly))
	}
	for {
		page, err := s.Client.Usage(s.Context(), query)
		for _, u := range page.Keys {
			if min(len(u.Requests), len(u.BytesIn), len(u.BytesOut), len(u.AwakeSeconds), len(u.CPUSeconds), len(u.StoredBytes)) != len(days) {
				return fmt.Errorf("the response lacks days of the key %s", u.Key)
			}
			for i := 0; i < len(days) && err == nil; i++ {
				numbers := [...]float64{float64(u.Requests[i]), float64(u.BytesIn[i]), float64(u.BytesOut[i]), u.AwakeSeconds[i], u.CPUSeconds[i], float64(u.StoredBytes[i])}
				if numbers != [6]float64{} {
					err = print(u.Key, days[i], numbers, cmp.Or(u.Life, api.LifeUnnamed))
				}
			}
		}
		if query.After = page.Next; err != nil || page.Next == "" {
			return err
		}
	}
}

func printUsageTable(s *clientCommand, query client.UsageQuery) error {
	t := table{header: strings.Fields(strings.ToUpper(strings.Join(usageColumns, " ")))}
	err := eachUsage(s, query, func(key, day string, numbers [6]float64, life api.Life) error {
		row := []any{t.key(key), day}
		for _, number := range numbers {
			row = append(row, strconv.FormatFloat(number, 'f', -1, 64))
		}
		t.add(append(row, life)...)
		return nil
	})
	if err == nil {
		err = t.sort("key")
	}
	if err != nil {
		return err
	}
	return t.write(s.out.stdout())
}

// streamUsage prints each row as it comes. An encoded key needs no escapes. After an error, the JSON lacks its end.
func streamUsage(s *clientCommand, query client.UsageQuery, isJSON bool) error {
	out, start, last, cell := bufio.NewWriterSize(s.out.stdout(), 64<<10), strings.Join(usageColumns, ",")+"\n", "", ""
	if isJSON {
		start = `{"usage":[`
	}
	_, _ = out.WriteString(start) // Flush returns the error
	err := eachUsage(s, query, func(key, day string, numbers [6]float64, life api.Life) error {
		line := out.AvailableBuffer()
		if isJSON && last != "" {
			line = append(line, ',')
		}
		if key != last {
			if last, cell = key, key; notText.MatchString(key) {
				cell = "'" + key
			}
		}
		if isJSON {
			line = fmt.Appendf(line, "\n"+`{"key":%q,"day":%q`, key, day)
		} else {
			line = append(append(append(line, cell...), ','), day...)
		}
		for i, number := range numbers {
			if line = append(line, ','); isJSON {
				line = append(strconv.AppendQuote(line, usageColumns[2+i]), ':')
			}
			line = strconv.AppendFloat(line, number, 'f', -1, 64)
		}
		if isJSON {
			line = fmt.Appendf(line, `,"life":%q}`, life)
		} else {
			line = fmt.Appendf(line, ",%s\n", life)
		}
		_, err := out.Write(line)
		return err
	})
	if isJSON && err == nil {
		_, _ = out.WriteString("\n]}\n")
	}
	if err != nil && last == "" {
		return err
	}
	return errors.Join(err, out.Flush())
}
