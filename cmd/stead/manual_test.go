package main

import (
	"bytes"
	"compress/gzip"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/stead-io/stead/cmd/stead/internal/commands/topics"
	"github.com/stead-io/stead/internal/build"
)

var manualFolder = flag.String("manual", "", "directory for the manual's pages and the completions of shells")

// TestManual makes what packages install beside the binary: a page of the manual for each command and topic, and the completions.
func TestManual(t *testing.T) {
	folder := *manualFolder
	if folder == "" {
		folder = t.TempDir()
	}
	root, _ := rootCommand()
	root.DisableAutoGenTag = true
	root.InitDefaultCompletionCmd()

	pages := filepath.Join(folder, "man")
	written := 0
	var write func(command *cobra.Command)
	write = func(command *cobra.Command) {
		if command != root && !command.IsAvailableCommand() && !topics.Is(command) {
			return
		}
		written++
		name := strings.ReplaceAll(command.CommandPath(), " ", "-") + ".1"
		var page bytes.Buffer
		released := time.Unix(0, 0).UTC() // not printed: the version says enough
		header := &doc.GenManHeader{Section: "1", Date: &released, Source: "Stead " + build.Version, Manual: "Stead"}
		if err := doc.GenMan(command, header, &page); err != nil {
			t.Fatal(err)
		}
		text := strings.Replace(page.String(), `"Jan 1970"`, `""`, 1)
		if !strings.Contains(text, `"Stead `+build.Version+`"`) || !strings.Contains(text, ".SH SYNOPSIS") {
			t.Errorf("the page of %q has no version or synopsis:\n%.300s", command.CommandPath(), text)
		}
		writeGzip(t, filepath.Join(pages, name+".gz"), text)
		for _, child := range command.Commands() {
			write(child)
		}
	}
	write(root)
	if written < 50 {
		t.Errorf("the manual has only %d pages", written)
	}

	completions := filepath.Join(folder, "completions")
	if err := os.MkdirAll(completions, 0o755); err != nil {
		t.Fatal(err)
	}
	for name, generate := range map[string]func(path string) error{
		"stead.bash": func(path string) error { return root.GenBashCompletionFileV2(path, true) },
		"_stead":     root.GenZshCompletionFile,
		"stead.fish": func(path string) error { return root.GenFishCompletionFile(path, true) },
	} {
		if err := generate(filepath.Join(completions, name)); err != nil {
			t.Fatal(err)
		}
	}
}

func writeGzip(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	var packed bytes.Buffer
	writer, _ := gzip.NewWriterLevel(&packed, gzip.BestCompression)
	if _, err := writer.Write([]byte(text)); err != nil {
		t.Fatal(err)
	}
	if err := writer.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, packed.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}
