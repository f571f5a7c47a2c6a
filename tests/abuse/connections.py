"""Clients that take connections and do not get on: too slow, too many, too much, or never reading."""

import base64
import contextlib
import json
import resource
import selectors
import socket
import time

from harness.check import PATIENCE, Failure, eventually, expect
from world import abuse, read_answer, status_of

MARGIN = 3000  # descriptors that are left to other things
CONNECTIONS = 190  # of one address: fewer than it may have, so that it is served
TOO_MANY = b"Your IP is issuing too many concurrent connections, please rate limit your calls"
DNS_QUERY = b"\0\x27\x12\x34\1\0\0\1\0\0\0\0\0\0\6consul\7service\6consul\0\0\1\0\1"


def send_what_goes(connections, data):
    """Offers bytes to all; those that do not take them now, or have gone, are passed over."""
    for connection in connections:
        try:
            connection.send(data, socket.MSG_DONTWAIT)
        except OSError:
            pass


def close_all(connections):
    for connection in connections:
        connection.close()


def ended(connection):
    """Whether the other side has closed; waits for it."""
    try:
        while connection.recv(1 << 16):
            pass
    except ConnectionResetError:
        pass
    return True


@abuse()
def slow_headers(world):
    """A byte of a head every half second: cut off after 10 s, however regularly it comes."""
    slow = [world.raw() for _ in range(CONNECTIONS)]
    send_what_goes(slow, b"GET / HTTP/1.1\r\nHost: a\r\nX: ")
    begun = time.monotonic()
    world.every(0.5, lambda: send_what_goes(slow, b"x"))
    for connection in slow:
        expect("", ended(connection))
    took = time.monotonic() - begun
    world.stop.set()
    expect(f"they were cut off after {took:.1f} s", 9 < took < 16)
    expect("those who were too slow are not counted", world.metric("api.http.timed_out") == CONNECTIONS)
    close_all(slow)
    world.bounded(32)
    return f"cut off after {took:.1f} s"


@abuse()
def slow_bodies(world):
    """Bodies that begin large and then drip: they do not take the memory, nor the place, of others' bodies."""
    slow = [world.raw() for _ in range(CONNECTIONS)]
    head = b"PUT /v1/catalog/register HTTP/1.1\r\nHost: a\r\nContent-Length: 2097152\r\n\r\n"
    for connection in slow:
        try:
            connection.sendall(head + b" " * 2_000_000)
        except OSError:
            pass  # pushed out, and it may be told so
    world.every(0.2, lambda: send_what_goes(slow, b" "))
    large = b"x" * 500_000
    for number in range(20):  # who sends a large body at once is served all the same
        status, body = world.ask("PUT", f"/v1/kv/large{number}", large, source="127.0.0.3")
        expect(f"a large value of another client: {status} {body[:100]!r}", (status, body) == (200, b"true\n"))
    world.bounded(192)
    expect("those who were cut off are not counted", world.metric("api.http.cut_incoming") > 50)
    world.stop.set()
    close_all(slow)
    eventually("what they took is given back", lambda: world.agent.memory() - world.resident_before < 48 << 20)


@abuse()
def endless_bodies(world):
    """Chunks without end, of one byte or many, end with 413; and so does a length that is too large."""
    head = b"PUT /v1/kv/endless HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n"
    for what, chunk in (("of one byte", b"1\r\nx\r\n" * 10_000), ("of 60 kB", b"EA60\r\n" + b"x" * 60_000 + b"\r\n"),
                        ("of one byte, with extensions", (b"1;" + b"e" * 200 + b"\r\nx\r\n") * 300)):
        with world.raw() as connection:
            connection.sendall(head)
            try:
                for _ in range(3000):
                    connection.sendall(chunk)
                raise Failure(f"chunks {what} are taken without end")
            except OSError:
                pass
    for what, chunk in (("of one byte", b"1\r\nx\r\n" * 530_000), ("of 60 kB", (b"EA60\r\n" + b"x" * 60_000 + b"\r\n") * 9)):
        answer = world.send_raw(head + chunk)
        expect(f"chunks {what}: {answer[:100]!r}", status_of(answer) == 413)
    answer = world.send_raw(b"PUT /v1/kv/endless HTTP/1.1\r\nHost: a\r\nContent-Length: 9000000000000000000\r\n\r\n")
    expect(f"a length of 9 EB: {answer[:100]!r}", status_of(answer) == 413)
    with world.raw() as connection:  # sends all before it reads, as many do
        connection.sendall(b"PUT /v1/kv/large HTTP/1.1\r\nHost: a\r\nContent-Length: 10000000\r\n\r\n" + b"x" * 10_000_000)
        expect("who sends 10 MB hears nothing of the limit", status_of(read_answer(connection)) == 413)
    world.bounded(32)


@abuse()
def pipelining_flood(world):
    """Requests without end whose answers nobody takes are not read on."""
    world.ask("PUT", "/v1/kv/big", b"x" * 100_000)
    request = b"GET /v1/kv/big HTTP/1.1\r\nHost: a\r\n\r\nGET /v1/status/leader HTTP/1.1\r\nHost: a\r\n\r\n" * 200
    flood = [world.raw(receive_buffer=4096) for _ in range(CONNECTIONS)]
    for connection in flood:
        connection.setblocking(False)
    end = time.monotonic() + 3
    sent = 0
    while time.monotonic() < end:
        for connection in flood:
            try:
                sent += connection.send(request)
            except BlockingIOError:
                pass
    world.bounded(96)
    close_all(flood)
    return f"{sent >> 20} MiB were taken"


@abuse(alone=True)
def slow_readers(world):
    """A byte a second of answers of 30 MB, each another one: old ones are cut off before they take the memory."""
    store_large_values(world)
    read_slowly(world)


def store_large_values(world):
    for number in range(45):
        expect("filling", world.ask("PUT", f"/v1/kv/{'p' * 100}/{number}", b"x" * 500_000)[0] == 200)


@abuse(alone=True, hcl="limits { http_max_conns_per_client = 1000 }")
def slow_readers_of_watch_streams(world):
    """The same with lines of 30 MB, on more streams than the workers take renderings."""
    store_large_values(world)
    read_slowly(world, b"/v1/watch?path=/v1/kv/%b%%3Frecurse", count=400)


@abuse(alone=True)
def blocking_queries_on_large_results(world):
    """Blocking queries do not keep the JSON that other reads have rendered from their results."""
    store_large_values(world)
    world.start_polite()
    waiting = [world.raw() for _ in range(50)]
    for number, connection in enumerate(waiting):
        connection.sendall(b"GET /v1/kv/%b?recurse&index=999999999 HTTP/1.1\r\nHost: a\r\n\r\n" % (b"p" * number))
    eventually("the queries wait", lambda: world.metric("rpc.queries_waiting") >= len(waiting))
    for number in range(len(waiting)):
        expect("a read", world.ask("GET", f"/v1/kv/{'p' * number}?recurse")[0] == 200)
        world.bounded(320)
    close_all(waiting)


@abuse(alone=True)
def slow_readers_of_many_keys(world):
    """The same with 10,000 keys, which worker threads evaluate and free."""
    value = base64.b64encode(b"x" * 2000).decode()
    for batch in range(160):
        writes = [{"KV": {"Verb": "set", "Key": f"{'p' * 100}/{batch}/{number}", "Value": value}} for number in range(64)]
        expect("filling", world.ask("PUT", "/v1/txn", json.dumps(writes).encode())[0] == 200)
    read_slowly(world)


def read_slowly(world, target=b"/v1/kv/%b?recurse", count=100):
    world.start_polite()
    readers = [world.raw(receive_buffer=4096) for _ in range(count)]
    for number, reader in enumerate(readers):
        reader.sendall(b"GET " + target % (b"p" * (number % 100)) + b" HTTP/1.1\r\nHost: a\r\n\r\n")
    begun = time.monotonic()

    def read_a_byte():
        for reader in readers:
            try:
                reader.recv(1, socket.MSG_DONTWAIT)
            except OSError:
                pass
    world.every(1, read_a_byte)
    while time.monotonic() < begun + 12:
        world.bounded(640)
        world.stop.wait(0.05)
    cut, refused = world.metric("api.http.cut_outgoing"), world.metric("api.http.refused_answers")
    expect("those who were cut off are not counted", cut + refused > 50)
    world.stop.set()
    close_all(readers)


def as_many_as(wanted):
    """So many connections, or as many as this machine lets one process have; here and in the agents."""
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    try:
        resource.setrlimit(resource.RLIMIT_NOFILE, (wanted + MARGIN, max(hard, wanted + MARGIN)))
    except (ValueError, OSError):
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    return min(wanted, resource.getrlimit(resource.RLIMIT_NOFILE)[0] - MARGIN)


MANY = as_many_as(20_000)


@abuse(hcl=f"limits {{ http_max_conns_per_client = {MANY} }}")
def twenty_thousand(world):
    """20,000 connections, each served; with Consul's limit raised."""
    selector = selectors.DefaultSelector()
    try:
        connections = []
        for number in range(MANY):  # several addresses, since each has 28,000 ports at most
            connection = world.raw(source=f"127.0.0.{10 + number % 4}")
            connection.sendall(b"GET /v1/status/leader HTTP/1.1\r\nHost: a\r\n\r\n")
            connections.append(connection)
            selector.register(connection, selectors.EVENT_READ)
        served = 0
        end = time.monotonic() + PATIENCE
        while served < MANY and time.monotonic() < end:
            for key, _ in selector.select(1):
                answer = key.fileobj.recv(4096)
                expect(f"one of many got {answer[:100]!r}", answer.startswith(b"HTTP/1.1 200 "))
                selector.unregister(key.fileobj)
                served += 1
        expect(f"{served} of {MANY} were served", served == MANY)
        expect("there are fewer connections than there should be", world.descriptors() >= MANY)
        world.bounded(160)
        close_all(connections)
        return f"{MANY} served"
    finally:
        selector.close()


@abuse()
def over_the_limit(world):
    """Beyond 200 connections an address is told so, and cannot take the place of others with what it is told."""
    held = [world.raw() for _ in range(200)]
    for connection in held:
        connection.sendall(b"GET /v1/status/leader HTTP/1.1\r\nHost: a\r\n\r\n")
        expect("one of 200", status_of(read_answer(connection)) == 200)
    for _ in range(20):
        answer = read_answer(refused := world.raw())
        expect(f"{answer!r}", answer.startswith(b"HTTP/1.1 429 Too Many Requests\r\n") and answer.endswith(TOO_MANY))
        refused.close()
    stubborn = [world.raw() for _ in range(5000)]  # and they do not close
    expect("another address", world.ask("GET", "/v1/status/leader", source="127.0.0.3")[0] == 200)
    for connection in stubborn:  # the agent may not have accepted all of them yet
        with contextlib.suppress(ConnectionResetError):
            connection.recv(1)
    expect("those who are refused are not counted", world.metric("api.http.refused") >= 5020)
    expect(f"those who are refused keep {world.descriptors()} descriptors", world.descriptors() < 1000)
    expect("another address", world.ask("GET", "/v1/status/leader", source="127.0.0.3")[0] == 200)
    close_all(stubborn)
    held[0].close()
    eventually("who ends one connection may have another", lambda: status_of(
        world.send_raw(b"GET /v1/status/leader HTTP/1.1\r\nHost: a\r\n\r\n")) == 200)
    close_all(held)
    world.bounded(64)


@abuse()
def dns_over_tcp(world):
    """Connections to DNS that are idle, or stop in the middle of a query, make room for those who ask."""
    def connect(source):
        connection = socket.socket()
        connection.settimeout(PATIENCE)
        connection.bind((source, 0))
        connection.connect(("127.0.0.1", world.agent.dns))
        return connection
    held = []
    for number in range(2000):
        held.append(connect("127.0.0.1"))
        held[-1].sendall((b"", b"\0", DNS_QUERY[:20])[number % 3])
        if number % 100 == 0:
            with connect("127.0.0.3") as polite:
                polite.sendall(DNS_QUERY)
                expect("who asks over TCP gets no answer", polite.recv(2048)[2:4] == b"\x12\x34")
    expect(f"{world.descriptors()} descriptors are open", world.descriptors() < world.open_before + 1200)
    flood = connect("127.0.0.1")  # queries without end, whose answers nobody takes
    flood.setblocking(False)
    end = time.monotonic() + 1
    while time.monotonic() < end:
        try:
            flood.send(DNS_QUERY * 100)
        except BlockingIOError:
            pass
    too_long = connect("127.0.0.1")
    too_long.sendall(b"\xff\xff" + b"x" * 3000)
    expect("", ended(too_long))
    world.bounded(32)
    close_all([*held, flood, too_long])


TESTS = [slow_headers, slow_bodies, endless_bodies, pipelining_flood, slow_readers, slow_readers_of_many_keys,
         slow_readers_of_watch_streams, blocking_queries_on_large_results, twenty_thousand, over_the_limit, dns_over_tcp]
