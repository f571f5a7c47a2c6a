#!/usr/bin/env python3
"""Stands in for `systemctl VERB discoveryd` on the hosts of guides.py.

Runs the packaged unit's command as its user and waits for READY=1. The output goes to the file $JOURNAL.
The unit's sandbox is not applied.
"""

import contextlib
import os
import pathlib
import re
import signal
import socket
import subprocess
import sys
import time

UNIT = pathlib.Path(__file__).resolve().parents[2] / "packaging/discoveryd.service.in"
PID_FILE = pathlib.Path("/var/lib/discoveryd.pid")


def running():
    """The main process ID, or None. Nobody reaps the process, so it ends as a zombie with one thread."""
    try:
        pid = int(PID_FILE.read_text())
        status = pathlib.Path(f"/proc/{pid}/status").read_text()
    except FileNotFoundError:
        return None
    return None if "zombie" in status and "Threads:\t1\n" in status else pid


def start():
    unit = dict(re.findall(r"^(\w+)=(.*)", UNIT.read_text().replace("@CMAKE_INSTALL_FULL_BINDIR@", "/run/bin"), re.M))
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify, open(os.environ["JOURNAL"], "a") as log:
        notify.bind("\0notify")
        notify.settimeout(30)
        agent = subprocess.Popen(unit["ExecStart"].split(), user=unit["User"], group=unit["Group"], extra_groups=[], cwd="/",
                                 env=dict([unit["Environment"].split("=")], NOTIFY_SOCKET="@notify"), stdout=log, stderr=log)
        PID_FILE.write_text(str(agent.pid))
        while b"READY=1" not in notify.recv(4096):
            pass


def main(verb, unit):
    assert verb in ("enable", "start", "stop", "reload-or-restart") and unit == "discoveryd"
    pid = running()
    if verb == "stop" and pid:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGTERM)
        while running():
            time.sleep(0.02)
    elif verb == "reload-or-restart" and pid:
        os.kill(pid, signal.SIGHUP)
    elif verb in ("start", "reload-or-restart") and not pid:
        start()


if __name__ == "__main__":
    main(*sys.argv[1:])
