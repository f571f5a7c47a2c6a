"""An ordinary gRPC server or client: `serve NAME ADDRESS` or `call TARGET COUNT`.

A process of its own, because gRPC's threads would stay in the first scenario's network namespace.
"""

import collections
import concurrent.futures
import json
import sys

import grpc

SERVING = b"\x08\x01"


def serve(name, address):
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(2))
    server.add_generic_rpc_handlers([
        grpc.method_handlers_generic_handler(service, {method: grpc.unary_unary_rpc_method_handler(handler)})
        for service, method, handler in (("test.Peer", "Name", lambda *_: name.encode()),
                                         ("grpc.health.v1.Health", "Check", lambda *_: SERVING))])
    server.add_insecure_port(address)
    server.start()
    server.wait_for_termination()


def call(target, count):
    outcomes = collections.Counter()
    with grpc.insecure_channel(target) as channel:
        try:
            for _ in range(int(count)):
                outcomes[channel.unary_unary("/test.Peer/Name")(b"", timeout=5).decode()] += 1
        except grpc.RpcError as error:
            outcomes[error.code().name] += 1
    print(json.dumps(outcomes))


if __name__ == "__main__":
    {"serve": serve, "call": call}[sys.argv[1]](*sys.argv[2:])
