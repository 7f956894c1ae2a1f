"""A TCP server that replies with the number of bytes that it has got, and its client. Run as a program, it is the server."""
import socket
import socketserver
import struct
import sys
import threading
import time


def talk(host: str, port: int, message: bytes = b"hello") -> str:
    """Sends a message, closes the sending direction, and returns the reply, or how the connection has failed."""
    reply = b""
    try:
        with socket.create_connection((host, port)) as connection:
            connection.sendall(message)
            connection.shutdown(socket.SHUT_WR)
            while part := connection.recv(1 << 16):
                reply += part
    except OSError as error:
        return f"failed: {error}"
    return reply.decode()


class Handler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        message = self.rfile.read()
        time.sleep({b"later": 1, b"hang": 3600}.get(message, 0))
        self.wfile.write(b"got %d" % len(message))
        if message == b"break off":
            self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            self.rfile.close()
            self.connection.close()


class Server(socketserver.ThreadingTCPServer):
    request_queue_size = 1024


if __name__ == "__main__":
    for address in sys.argv[1:]:
        host, port = address.split(":")
        threading.Thread(target=Server((host, int(port)), Handler).serve_forever).start()
