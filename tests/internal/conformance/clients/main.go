// Command clients is the client program for Go, see package conformance. It sends requests by client.Transport, or, with --through-proxies,
// as any program does that knows nothing of Stead.
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/internal/conformance"
)

var (
	members        = flag.String("members", "", "addresses of control-plane members")
	proxies        = flag.String("proxies", "", "base URLs of proxies")
	dataDir        = flag.String("data-dir", "", "directory for the last ring")
	ca             = flag.String("ca", "", "certificate of the cluster's CA")
	cert           = flag.String("cert", "", "certificate of this program")
	key            = flag.String("key", "", "key of the certificate")
	throughProxies = flag.Bool("through-proxies", false, "send all requests to the proxies")
)

func main() {
	flag.Parse()
	via, err := roundTripper()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	web := &http.Client{Transport: via, CheckRedirect: transport.NoRedirect}
	fmt.Println(conformance.Ready)
	var sending sync.WaitGroup
	var output sync.Mutex
	lines := bufio.NewReader(os.Stdin)
	for {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			break
		}
		sending.Go(func() {
			encoded, _ := json.Marshal(send(web, line)) // it consists of strings and numbers
			output.Lock()
			defer output.Unlock()
			fmt.Printf("%s\n", encoded)
		})
	}
	sending.Wait()
}

func split(list string) []string {
	if list == "" {
		return nil
	}
	return strings.Split(list, ",")
}

func roundTripper() (http.RoundTripper, error) {
	if *throughProxies {
		return toProxies(split(*proxies))
	}
	config := client.TransportConfig{
		Members: split(*members), Logger: slog.New(slog.NewTextHandler(os.Stderr, nil)),
		DataDir: *dataDir, Proxies: split(*proxies),
	}
	if *ca != "" {
		loaded, err := transport.LoadTLS(transport.Files{Cert: *cert, Key: *key, CA: *ca}, config.Logger)
		if err != nil {
			return nil, err
		}
		config.Security.TLS = loaded
	}
	return client.NewTransport(config)
}

// toProxies returns a transport whose connections all go to one of the proxies, whatever the host in the URL is.
func toProxies(urls []string) (http.RoundTripper, error) {
	var addresses []string
	for _, text := range urls {
		base, err := url.Parse(text)
		if err != nil {
			return nil, err
		}
		addresses = append(addresses, base.Host)
	}
	var next atomic.Uint64
	dial := func(ctx context.Context, network, _ string) (conn net.Conn, err error) {
		first := next.Add(1)
		for i := range addresses {
			conn, err = new(net.Dialer).DialContext(ctx, network, addresses[(first+uint64(i))%uint64(len(addresses))])
			if !errors.Is(err, syscall.ECONNREFUSED) {
				break
			}
		}
		return conn, err
	}
	return &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 64, DisableCompression: true}, nil
}

func send(web *http.Client, line []byte) (result conformance.Response) {
	var wanted conformance.Request
	if err := json.Unmarshal(line, &wanted); err != nil {
		return conformance.Response{Error: err.Error()}
	}
	result.ID = wanted.ID
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(wanted.Timeout*float64(time.Second)))
	defer cancel()
	var body io.Reader = bytes.NewReader(wanted.Body)
	if wanted.Stream {
		body = io.MultiReader(body) // net/http does not know its length
	}
	request, err := http.NewRequestWithContext(ctx, wanted.Method, wanted.URL, body)
	if err != nil {
		result.Error = err.Error()
		return result
	}
	for name, value := range wanted.Headers {
		request.Header.Set(name, value)
	}
	response, err := web.Do(request)
	if err != nil {
		result.Error = err.Error()
		return result
	}
	defer func() { _ = response.Body.Close() }()
	result.Headers = make(map[string]string)
	for name, values := range response.Header {
		result.Headers[strings.ToLower(name)] = strings.Join(values, ", ")
	}
	if result.Body, err = io.ReadAll(response.Body); err != nil {
		result.Error = err.Error()
		return result
	}
	result.Status = response.StatusCode
	return result
}
