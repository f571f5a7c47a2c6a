"""A TCP proxy on loopback that loses, delays or refuses responses."""

import contextlib
import socket
import threading
import time

from harness.network import free_ports


def spawn(function, *arguments):
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


class Proxy:
    """Passes bytes unchanged, except within fault(). It does not parse them, so it also carries TLS and HTTP/2."""

    def __init__(self, target):
        self.target, self.faults = target, {}
        [self.port] = free_ports(1)
        spawn(self._accept, socket.create_server(("127.0.0.1", self.port), backlog=1024))

    @contextlib.contextmanager
    def fault(self, kind, value=None):
        """The kinds are:

        delay    responses are `value` seconds late
        cut      a request arrives, and its connection closes instead of the response
        drop     the same, but the connection is silent until the fault ends
        refuse   a request does not arrive, and its connection closes after the bytes `value`
        """
        self.faults = {kind: value}
        try:
            yield
        finally:
            self.faults = {}

    def _accept(self, listener):
        while True:
            spawn(self._serve, listener.accept()[0])

    def _serve(self, client):
        with contextlib.suppress(OSError), client, socket.create_connection(("127.0.0.1", self.target)) as server:
            for end in client, server:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            responses = spawn(self._pass_responses, server, client)
            with contextlib.suppress(OSError):
                while data := client.recv(1 << 16):
                    if (refusal := self.faults.get("refuse")) is not None:
                        client.sendall(refusal)
                        break
                    server.sendall(data)
            with contextlib.suppress(OSError):
                server.shutdown(socket.SHUT_RDWR)
            responses.join()

    def _pass_responses(self, server, client):
        with contextlib.suppress(OSError):
            while (data := server.recv(1 << 16)) and not self.faults.keys() & {"cut", "drop"}:
                time.sleep(self.faults.get("delay", 0))
                client.sendall(data)
        while "drop" in self.faults:
            time.sleep(0.1)
        with contextlib.suppress(OSError):
            client.shutdown(socket.SHUT_RDWR)
