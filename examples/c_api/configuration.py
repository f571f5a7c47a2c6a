#!/usr/bin/env python3
"""Python with ctypes: writes a key with compare-and-set, and watches it change.

    CONSUL_HTTP_ADDR=127.0.0.1:8500 ./configuration.py [PATH OF libdiscovery-client.so]
"""
import ctypes
import os
import sys
from ctypes import POINTER, byref, c_char_p, c_int32, c_size_t, c_uint64, c_void_p
from typing import Any

CONFLICT = 5


class Entry(ctypes.Structure):
    _fields_ = (("key", c_char_p), ("session", c_char_p), ("value", c_void_p), ("value_size", c_size_t),
                ("flags", c_uint64), ("modify_index", c_uint64))


library = ctypes.CDLL(sys.argv[1] if len(sys.argv) > 1 else "libdiscovery-client.so")
STRINGS, OUT = POINTER(c_char_p), POINTER(c_void_p)


def declare(name: str, result: Any, *arguments: Any) -> Any:
    function = getattr(library, "discovery_" + name)
    function.restype, function.argtypes = result, arguments
    return function


last_error = declare("last_error", c_char_p)
agent_start = declare("agent_start", c_int32, STRINGS, STRINGS, c_void_p, c_void_p, OUT)
agent_ready = declare("agent_ready", c_int32, c_void_p, c_void_p)
agent_free = declare("agent_free", None, c_void_p)
kv_put = declare("kv_put", c_int32, c_void_p, c_char_p, c_char_p, c_size_t, STRINGS, c_void_p)
kv_delete = declare("kv_delete", c_int32, c_void_p, c_char_p, STRINGS, c_void_p)
kv_watch = declare("kv_watch", c_int32, c_void_p, c_char_p, STRINGS, OUT)
watch_next = declare("watch_next", c_int32, c_void_p, c_void_p, OUT)
watch_free = declare("watch_free", None, c_void_p)
view_entry = declare("view_entry", POINTER(Entry), c_void_p, c_size_t)
view_free = declare("view_free", None, c_void_p)


def check(code: int) -> None:
    if code != 0:
        raise RuntimeError(last_error().decode(errors="replace"))


def strings(*items: str) -> Any:
    """A null-terminated array."""
    return (c_char_p * (len(items) + 1))(*map(os.fsencode, items))


def next_value(watch: c_void_p) -> tuple[bytes, int]:
    """The key's next value and its index."""
    view = c_void_p()
    check(watch_next(watch, None, byref(view)))
    try:
        entry = view_entry(view, 0).contents
        return ctypes.string_at(entry.value, entry.value_size), entry.modify_index
    finally:
        view_free(view)


def main() -> None:
    key = b"config/web/color"
    agent, watch = c_void_p(), c_void_p()
    environment = strings(*(f"{name}={value}" for name, value in os.environ.items()))
    check(agent_start(None, environment, None, None, byref(agent)))
    try:
        check(agent_ready(agent, None))
        check(kv_put(agent, key, b"blue", 4, None, None))
        check(kv_watch(agent, key, None, byref(watch)))
        before, index = next_value(watch)
        check(kv_put(agent, key, b"red", 3, strings(f"cas={index}"), None))
        print(f"changed from {before.decode()} to {next_value(watch)[0].decode()}")
        if kv_put(agent, key, b"green", 5, strings(f"cas={index}"), None) == CONFLICT:
            print("an outdated write was refused")
        check(kv_delete(agent, key, None, None))
    finally:
        watch_free(watch)
        agent_free(agent)


if __name__ == "__main__":
    main()
