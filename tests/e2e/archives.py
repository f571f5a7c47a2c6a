"""Builds snapshot archives of any size in Consul's format, without a server."""

import gzip
import hashlib
import io
import json
import struct
import tarfile

INDEX = 1000
VALUE = "v" * 100
SERVICES = 1000  # on each node
ENTITY_RECORD, KEY_RECORD = b"\0", b"\2"


def pack(value):
    """MessagePack for small maps, strings and unsigned numbers."""
    if isinstance(value, dict):
        return bytes([0x80 | len(value)]) + b"".join(pack(name) + pack(member) for name, member in value.items())
    if isinstance(value, int):
        return struct.pack("!BI", 0xCE, value)
    return (bytes([0xA0 | len(value)]) if len(value) < 32 else struct.pack("!BH", 0xDA, len(value))) + value.encode()


def key_name(number):
    return f"restored/{number:08}"


def node_name(number):
    return f"node-{number:05}"


def repeat(template, name, count):
    """Copies of `template`, each with name(0) replaced by the name of its number."""
    return b"".join(template.replace(name(0).encode(), name(number).encode()) for number in range(count))


def state(keys, nodes):
    node = node_name(0)
    entities = [{"Node": node, "Address": "192.0.2.1"}]
    for number in range(SERVICES):
        name = f"service-{number}"
        check = {"Node": node, "CheckID": name, "Name": "up", "Status": "passing", "ServiceID": name, "ServiceName": name}
        entities += [{"Node": node, "Service": {"ID": name, "Service": name, "Port": 80}}, {"Node": node, "Check": check}]
    one_node = b"".join(ENTITY_RECORD + pack(entity) for entity in entities)
    one_key = KEY_RECORD + pack({"Key": key_name(0), "Value": VALUE, "CreateIndex": INDEX, "ModifyIndex": INDEX})
    return pack({"LastIndex": INDEX}) + repeat(one_node, node_name, nodes) + repeat(one_key, key_name, keys)


def archive(keys, nodes):
    """`keys` values of 100 bytes, and `nodes` nodes with SERVICES instances and their checks."""
    image = state(keys, nodes)
    files = {"meta.json": json.dumps({"Version": 1, "Index": INDEX, "Term": 1, "Size": len(image)}).encode(), "state.bin": image}
    files["SHA256SUMS"] = "".join(f"{hashlib.sha256(data).hexdigest()}  {name}\n" for name, data in files.items()).encode()
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w", format=tarfile.USTAR_FORMAT) as tar:
        for name, data in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(data)
            tar.addfile(entry, io.BytesIO(data))
        end = tar.offset + 2 * tarfile.BLOCKSIZE  # without the padding that tarfile adds
    return gzip.compress(packed.getbuffer()[:end], 1)
