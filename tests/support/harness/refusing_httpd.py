#!/usr/bin/env python3
"""Takes the place of conure-httpd in test_doctor, and answers 400 to every request."""

import os
import select
import socket

clients = socket.socket(fileno=3)  # from the launcher
admin = socket.socket(socket.AF_UNIX)
os.chdir(os.environ["CONURE_TEST_DATA"])
if os.path.exists("run/admin.sock"):
    os.unlink("run/admin.sock")
admin.bind("run/admin.sock")
admin.listen()
socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(b"READY=1", os.environ["NOTIFY_SOCKET"])
while True:
    for listener in select.select([clients, admin], [], [])[0]:
        connection = listener.accept()[0]
        connection.recv(4096)
        connection.sendall(b"HTTP/1.1 400 Bad Request\r\nContent-Length: 10\r\nConnection: close\r\n\r\nbad header")
        connection.close()
