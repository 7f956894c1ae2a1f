# Varnish 7 as a node in a cluster of caches. Change the three addresses, and the size of the largest file.
vcl 4.1;
import std;

backend origin { .host = "127.0.0.1:8000"; }
acl proxies { "127.0.0.1"; } # of Stead
acl purgers { "127.0.0.1"; }

sub vcl_recv {
	if (req.url == "/cache-health") {
		return (synth(200));
	}

	# A page has one entry for both schemes and all spellings of its host, so one purge removes them all.
	set req.http.Host = std.tolower(req.http.Host);
	if (req.http.X-Forwarded-Host) {
		set req.http.X-Forwarded-Host = std.tolower(req.http.X-Forwarded-Host);
	}
	set req.http.Cache-Site = regsub(req.http.Host, "\.?(:(80|443)?)?$", "");
	# Each has its own variant, because the origin may respond differently. With the epoch, Varnish uses nothing from before a missed purge.
	set req.http.Cache-Variant = req.http.Stead-Cache-Epoch + " " + req.http.X-Forwarded-Proto + " " + req.http.Host + " " + req.http.X-Forwarded-Host;

	if (req.method ~ "^PURGE|PURGE$|^BAN$") {
		call purge_or_ban;
	}
	if (req.restarts > 0) {
		return (pass);
	}
	# The built-in rules follow. They pass requests with Authorization or Cookie to the origin.
}

sub purge_or_ban {
	# X-Forwarded-For is "client, proxy". A longer list is no address, so a purge must not pass another load balancer.
	set req.http.Purger = regsub(req.http.X-Forwarded-For, ", *[^,]+$", "");
	if (client.ip !~ proxies || std.ip(req.http.Purger, "0.0.0.0", resolve = false) !~ purgers) {
		return (synth(403));
	}
	if (req.method == "PURGE") {
		return (purge);
	}
	if (req.method != "BAN") {
		return (synth(405));
	}
	# The path of a BAN is a regular expression for the start of the paths of its host.
	if (std.ban("req.http.Cache-Site == " + req.http.Cache-Site + " && req.url ~ ^" + req.url)) {
		return (synth(200));
	}
	return (synth(400, std.ban_error()));
}

sub vcl_hash {
	hash_data(req.url);
	hash_data(req.http.Cache-Site);
	return (lookup);
}

# Varnish fetches a file from its start. So the origin serves later ranges until the whole file is here.
sub vcl_miss {
	if (req.http.Range && req.http.Range !~ "^bytes=0-\d*$") {
		return (pass);
	}
}

sub vcl_backend_response {
	# Varnish cuts off a file that does not fit into its storage, which has 100 MB by default.
	if (std.integer(beresp.http.Content-Length, 0) > 50000000) {
		return (pass(2m));
	}
	if (beresp.http.Vary ~ "\*") {
		set beresp.http.Vary = "*";
	} else if (beresp.http.Vary !~ "^Cache-Variant,") { # a 304 has the stored headers
		set beresp.http.Vary = "Cache-Variant, " + beresp.http.Vary;
	}
}

sub vcl_deliver {
	if (resp.is_streaming && req.restarts == 0 && obj.hits > 0 && req.http.Range && req.http.Range !~ "^bytes=0-\d*$") {
		return (restart); # see vcl_miss
	}
	set resp.http.X-Cache = "MISS";
	if (obj.hits > 0) {
		set resp.http.X-Cache = "HIT";
	}
	set resp.http.Vary = regsub(resp.http.Vary, "^Cache-Variant, *", "");
	if (resp.http.Vary == "") {
		unset resp.http.Vary;
	}
}
