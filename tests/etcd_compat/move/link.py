#!/usr/bin/python3
"""link.py FROM TO forwards TCP connections. Killing it resets them, and freezing it delays their bytes."""
import contextlib
import socket
import sys
import threading


def copy(source, target):
    with contextlib.suppress(OSError):
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while part := source.recv(1 << 16):
            target.sendall(part)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_WR)


def forward(client, address):
    with contextlib.suppress(OSError), client, socket.create_connection(address) as server:
        requests = threading.Thread(target=copy, args=(client, server))
        requests.start()
        copy(server, client)
        requests.join()


near, far = ((host.strip("[]"), int(port)) for host, port in (address.rsplit(":", 1) for address in sys.argv[1:]))
with socket.create_server(near, family=socket.AF_INET6 if ":" in near[0] else socket.AF_INET) as listener:
    print("listening", flush=True)
    while True:
        threading.Thread(target=forward, args=(listener.accept()[0], far)).start()
