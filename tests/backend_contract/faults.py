"""Tools that put a fault between the library and its server."""

import contextlib
import functools
import os
import pathlib
import queue
import socket
import threading
import time

from harness.check import Run
from harness.process import run


def replace_system_file(folder, path, text):
    """Until the end of the case, in the test's own mount namespace."""
    assert os.getpid() == 1
    copy = pathlib.Path(folder, os.path.basename(path))
    copy.write_text(text)
    run("mount", "--bind", str(copy), path)
    Run.cleanup.callback(run, "umount", "--lazy", path)
    return copy


def in_background(function, *arguments):
    def until_closed():
        with contextlib.suppress(OSError):
            function(*arguments)

    threading.Thread(target=until_closed, daemon=True).start()


class Relay:
    """Forwards TCP. Responses take `delay` seconds, and nothing moves while `running` is clear.

    The next request that contains `trap` is held, and later ones on its connection are lost. `trapped` then delivers it.
    """

    def __init__(self, target, host="127.0.0.1", port=0, seconds_per_byte=0):
        self.listener = Run.cleanup.enter_context(socket.create_server((host, port)))
        self.port = self.listener.getsockname()[1]
        self.address, self.target = f"{host}:{self.port}", target.split(":")
        self.delay, self.seconds_per_byte, self.connections = 0, seconds_per_byte, 0
        self.trap = self.trapped = None
        self.running = threading.Event()
        self.running.set()
        in_background(self.accept)

    def accept(self):
        while True:
            near, far = self.listener.accept()[0], socket.create_connection(self.target)
            self.connections += 1
            for source, sink in (near, far), (far, near):
                pieces = queue.Queue()
                in_background(self.read, source, pieces, source is far)
                in_background(self.write, sink, pieces, source is far)

    def read(self, source, pieces, is_response):
        data = True
        while data:
            data = source.recv(16384)
            pieces.put((time.monotonic() + self.delay * is_response, data))
            time.sleep(self.seconds_per_byte * len(data) * is_response)

    def write(self, sink, pieces, is_response):
        while True:
            due, data = pieces.get()
            time.sleep(max(due - time.monotonic(), 0))
            self.running.wait()
            if not data:
                return sink.shutdown(socket.SHUT_WR)
            if self.trap and self.trap in data and not is_response:
                self.trap, self.trapped = None, functools.partial(sink.sendall, data)
                return None
            sink.sendall(data)


class WatchDroppingRelay(Relay):
    """For HTTP/2 without TLS. After silence(), the streams that have had a response get no more data.

    The next frame of a response that contains `drop` is lost. With `stays_silent`, new streams deliver only their first frame.
    """

    def __init__(self, target):
        self.streams, self.silent, self.drop = set(), set(), None
        self.stays_silent = False
        super().__init__(target)

    def silence(self):
        self.silent = self.streams.copy()

    def read(self, source, pieces, is_response):
        if not is_response:
            return super().read(source, pieces, is_response)
        frames = source.makefile("rb")
        while head := frames.read(9):
            body, stream, is_data = frames.read(int.from_bytes(head[:3], "big")), (source, head[5:]), head[3] == 0
            if is_data and self.drop and self.drop in body:
                self.drop = None
            elif not (is_data and stream in (self.streams if self.stays_silent else self.silent)):
                pieces.put((0, head + body))
            if is_data:
                self.streams.add(stream)
        return pieces.put((0, b""))


def relays_behind_a_name(folder, target):
    """Returns HOST:PORT of a name with two addresses, and their relays."""
    replace_system_file(folder, "/etc/hosts", "127.0.0.2 server.test\n127.0.0.3 server.test\n")
    replace_system_file(folder, "/etc/host.conf", "multi on\n")
    first = Relay(target, "127.0.0.2")
    return f"server.test:{first.port}", [first, Relay(target, "127.0.0.3", first.port)]
