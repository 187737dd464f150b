"""An HTTP proxy for tests. Only the proxy knows the node's address, so a request that bypasses it fails."""
from support.lib.relay import Relay


class Tunnel(Relay):
    """Answers each CONNECT with a connection to the target, whatever address the client has named."""

    def forward(self, client, number):
        head = b""
        while not head.endswith(b"\r\n\r\n") and (byte := client.recv(1)):
            head += byte
        assert head.startswith(b"CONNECT ") or not head, head
        client.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
        super().forward(client, number)
