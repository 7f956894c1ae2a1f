// The program in the recorded images, for Linux on amd64. It has no C library, so that its layer takes about a kilobyte.
//
// It serves port 80. POST /{key}/add adds the body as a line, POST /{key}/note adds it to /note, which is outside of the volume, and
// POST /{key}/fail fails. Every response has the files /version, /draft, /note and /data/lines, as far as they exist. record_image.py
// builds it.

enum { READ = 0, WRITE = 1, OPEN = 2, CLOSE = 3, SOCKET = 41, ACCEPT = 43, BIND = 49, LISTEN = 50 }; // system calls
enum { APPENDING = 02101 };                                                                          // O_WRONLY | O_CREAT | O_APPEND

static char request[1 << 24], response[1 << 24];

static long call(long number, long a, long b, long c) {
	long result;
	__asm__ volatile("syscall" : "=a"(result) : "a"(number), "D"(a), "S"(b), "d"(c) : "rcx", "r11", "memory");
	return result;
}

// after returns the end of the first text in the request before a limit, or 0.
static char *after(const char *text, const char *limit) {
	for (char *at = request; at < limit; at++) {
		long i = 0;
		while (text[i] && at + i < limit && at[i] == text[i]) i++;
		if (!text[i]) return at + i;
	}
	return 0;
}

static long number_at(const char *digits) {
	long number = 0;
	while (digits && *digits >= '0' && *digits <= '9') number = 10 * number + *digits++ - '0';
	return number;
}

// receive reads a request, and returns its end. That is 0 if the client has gone.
static char *receive(long client) {
	for (char *end = request;;) {
		long count = call(READ, client, (long)end, request + sizeof request - 1 - end);
		if (count <= 0) return 0;
		end += count;
		char *body = after("\r\n\r\n", end);
		if (body && end - body >= number_at(after("Content-Length: ", body))) return end;
	}
}

static char *add_text(char *end, const char *text) {
	while (*text) *end++ = *text++;
	return end;
}

static char *add_file(char *end, const char *path) {
	long file = call(OPEN, (long)path, 0, 0);
	long count = call(READ, file, (long)end, response + sizeof response - end);
	call(CLOSE, file, 0, 0);
	return count > 0 ? end + count : end;
}

static void respond(long client, char *end) {
	char *body = after("\r\n\r\n", end);
	const char *written = after("/add HTTP", body) ? "/data/lines" : after("/note HTTP", body) ? "/note" : 0;
	if (written) {
		long lines = call(OPEN, (long)written, APPENDING, 0644);
		*end++ = '\n';
		call(WRITE, lines, (long)body, end - body);
		call(CLOSE, lines, 0, 0);
	}
	char *last = add_text(response, after("/fail HTTP", body) ? "HTTP/1.0 500 Failed\r\n\r\n" : "HTTP/1.0 200 OK\r\n\r\n");
	last = add_file(last, "/version");
	last = add_file(last, "/draft");
	last = add_file(last, "/note");
	last = add_file(last, "/data/lines");
	call(WRITE, client, (long)response, last - response);
}

void _start(void) {
	static const char address[16] = {2, 0, 0, 80}; // AF_INET, port 80, any address of the key's own network
	long listener = call(SOCKET, 2, 1, 0);
	call(BIND, listener, (long)address, sizeof address);
	call(LISTEN, listener, 64, 0);
	for (;;) {
		long client = call(ACCEPT, listener, 0, 0);
		char *end = receive(client);
		if (end) respond(client, end);
		call(CLOSE, client, 0, 0);
	}
}
