"""A service with one thread, which works for 5 ms on each request: python3 onethread.py PORT"""
import asyncio
import sys
import time

RESPONSE = b"HTTP/1.1 200 OK\r\nContent-Length: 64\r\n\r\n" + b"x" * 64


class Requests(asyncio.Protocol):
    def connection_made(self, transport):
        self.transport, self.received = transport, b""

    def data_received(self, data):
        *requests, self.received = (self.received + data).split(b"\r\n\r\n")
        for _ in requests:
            time.sleep(0.005)  # blocks the thread, as a query does
            self.transport.write(RESPONSE)


async def main():
    server = await asyncio.get_running_loop().create_server(Requests, "127.0.0.1", int(sys.argv[1]), backlog=1024)
    await server.serve_forever()


asyncio.run(main())
