package forward

import "github.com/stead-io/stead/internal/http/wire"

// agentsWithoutRedirects are clients that follow redirects only if they are told to, by the beginning of their User-Agent. They
// get everything through the proxy, unless they send "Stead-Direct: yes".
var agentsWithoutRedirects = []string{
	"AHC/", "ApacheBench/", "Boto3/", "Botocore/", "Faraday ", "HTTPie/", "Java-http-client/", "PycURL/", "ReactorNetty/", "Ruby",
	"Typhoeus", "akka-http/", "aws-", "cpp-httplib/", "curl/", "git/", "hackney/", "http.rb/", "libcurl", "lua-resty-http/",
	"pekko-http/", "python-httpx/", "xh/",
}

// agentFollows reports whether a client follows redirects, as far as its User-Agent tells. Without one, it is probably a plain
// HTTP library, which does not.
func agentFollows(agent []byte) bool {
	if len(agent) == 0 {
		return false
	}
	for _, beginning := range agentsWithoutRedirects {
		if len(agent) >= len(beginning) && wire.EqualFold(agent[:len(beginning)], beginning) {
			return false
		}
	}
	return true
}

// pageFollows reports whether a browser follows a redirect to another host, and the page can use the response, by the fields
// Sec-Fetch-Mode and Sec-Fetch-Dest. Scripts and stylesheets refer to others relative to their own address; workers must come
// from the page's host. Of a video or sound, a browser requests all further parts at the address of the first, for hours, and accepts no
// redirect then.
func pageFollows(mode, target []byte) bool {
	if string(mode) == "same-origin" {
		return false
	}
	switch string(target) {
	case "", "empty", "document", "image":
		return true
	default:
		return false
	}
}

// isMedia reports whether a browser that says nothing of the request's purpose may play a video or sound. Browsers say it only to HTTPS
// and to localhost.
func (c *directClient) isMedia() bool {
	const browser = "mozilla/"
	return len(c.mode) == 0 && c.hasRange && len(c.agent) > len(browser) && wire.EqualFold(c.agent[:len(browser)], browser)
}
