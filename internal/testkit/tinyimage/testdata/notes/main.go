// Command notes is the only program in a tiny image. It serves one tenant on port 80, and keeps its words in /data.
//
// A path that ends with /add/WORD stores a word. Each response is RELEASE|VERSION|WORDS|PLAN|ARGUMENTS, where VERSION is the file /version.
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
	"strings"
)

func main() {
	log.Fatal(http.ListenAndServe(":80", http.HandlerFunc(serve)))
}

func serve(w http.ResponseWriter, r *http.Request) {
	words := read("/data/words")
	if _, word, isWrite := strings.Cut(r.URL.Path, "/add/"); isWrite {
		words = strings.TrimSpace(words + " " + word)
		if err := os.WriteFile("/data/words", []byte(words), 0o644); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
	}
	fmt.Fprint(w, strings.Join([]string{os.Getenv("STEAD_RELEASE"), read("/version"), words, os.Getenv("PLAN"), strings.Join(os.Args[1:], " ")}, "|"))
}

// read returns "" for a file that is missing.
func read(path string) string {
	content, _ := os.ReadFile(path)
	return string(content)
}
