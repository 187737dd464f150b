#!/usr/bin/python3
"""How Python's Client speaks HTTP: odd responses, idle connections, proxies, streams and the options of `request`.

usage: python_http.py BUILD python [CLASS[.TEST]]
"""
from system.libraries.cases import Secure, main

SERVER = r"""
import contextlib, socket, threading
heads, has_closed = [], threading.Event()

def client_of(*scripts):
    '''Each script has the responses on one connection, which the server then closes. They arrive byte by byte.'''
    def serve():
        for script in scripts:
            connection, _ = listener.accept()
            with connection, connection.makefile("rb") as reader, contextlib.suppress(ConnectionError):
                for response in script:
                    heads.append(b"".join(iter(reader.readline, b"\r\n")))
                    for byte in response:
                        connection.send(bytes([byte]))
            has_closed.set()
    listener = socket.create_server(("127.0.0.1", 0))
    threading.Thread(target=serve, daemon=True).start()
    return conuredb.Client(f"http://127.0.0.1:{listener.getsockname()[1]}/base", timeout=100)
if True:"""


class Http(Secure):
    def check(self, text, **environment):
        self.assertEqual(self.program(SERVER + text, **environment), "")

    def test_broken_response_is_retried(self):
        self.check(r"""
            start = b"HTTP/1.1 200 OK\r\n"
            for broken in (b"SSH-2.0\r\n\r\n", start + b"Content-Length: 9\r\n\r\ncut",
                           start + b"Transfer-Encoding: chunked\r\n\r\n3\r\ncut\r\n"):
                client = client_of([broken], [start + b"\r\nwhole"])
                assert client.request("GET", "/").text == "whole", broken""")

    def test_write_avoids_a_connection_that_the_server_has_ended(self):
        """The client could not repeat this write."""
        self.check(r"""
            ok = b"HTTP/1.1 204\r\n\r\n"
            client = client_of([ok], [ok])
            client.request("GET", "/")
            has_closed.wait()
            assert client.request("POST", "/transfer").ok""")

    def test_target_and_headers(self):
        self.check(r"""
            client = client_of([b"HTTP/1.1 204\r\n\r\n"])
            client.request("post", "/a b/ü/9%?c=%2F", params={"d": b"&\xff", "e": None},
                           headers={"idempotency-key": "k"})
            line, *fields = heads[0].decode().splitlines()
            assert line == "POST /base/a%20b/%C3%BC/9%25?c=%2F&d=%26%FF HTTP/1.1", line
            assert sorted(field.split(":")[0] for field in fields) == [
                "Accept-Encoding", "Authorization", "Content-Length", "Host", "Idempotency-Key", "User-Agent"], fields
            assert "Idempotency-Key: k" in fields""")

    def test_invalid_request_is_not_sent(self):
        server = self.server(lambda _: (200, {}))
        self.check(r"""
            import unittest
            for token, method, options in (("a\r\nb", "GET", {}), ("", "GET /", {}), ("", "PUT", {"data": {"a": "b"}}),
                                           ("", "GET", {"headers": {"A": "a\r\nb"}}), ("", "PUT", {"files": {}}),
                                           ("", "GET", {"headers": {"A: b": "c"}}), ("", "PUT", {"data": [("a", 1)]})):
                with unittest.TestCase().assertRaises((ValueError, TypeError)):
                    conuredb.Client(token=token).request(method, "/", **options)""", CONURE_SERVERS=server.url)
        self.assertEqual(server.requests, [])

    def test_bytes_as_header_and_body(self):
        self.check("""
            db.request("PUT", "/kv/" + key, headers={"X": b"1"}, data=memoryview(b"a")).raise_for_status()
            assert db.get(key).value == "a" """)

    def test_file_without_a_certificate_is_no_outage(self):
        self.check("""
            import os, unittest
            for settings in {"ca": os.devnull}, {"cert": (os.devnull, os.devnull)}:
                with unittest.TestCase().assertRaisesRegex(conuredb.Error, "cannot use the nodes.*TLS has failed"):
                    conuredb.Client(deadline=20, **settings).put(key, "1")""")

    def test_retry_has_the_whole_file(self):
        busy = self.server(lambda _: (503, {}))
        self.check(r"""
            import io
            db.request("PUT", "/kv/" + key, data=io.BytesIO(b"two\nlines")).raise_for_status()
            assert db.get(key).value == "two\nlines" """, CONURE_SERVERS=f"{busy.url},{self.node.url}")

    def test_stream_delivers_each_line_at_once(self):
        self.check("""
            with db.request("GET", "/watch", params={"prefix": key}, stream=True) as response:
                db.put(key, "news")
                assert any(b"news" in line for line in response.iter_lines())""")
        self.wait_for_watches(0)

    def test_proxy_without_tls(self):
        def respond(request):
            seen = request.path, request.headers["Host"], request.headers["Proxy-Authorization"]
            return 200, {}, " ".join(seen).encode()

        node, proxy = self.server(lambda _: (200, {}, b"direct")), self.server(respond)
        program = """print(db.request("GET", "/a").text, end="")"""
        settings = {"CONURE_SERVERS": node.url, "http_proxy": proxy.url.replace("//", "//ann:secret@")}
        self.assertEqual(self.program(program, no_proxy="", NO_PROXY="", **settings),
                         f"{node.url}/a 127.0.0.1:{node.server_port} Basic YW5uOnNlY3JldA==")
        self.assertEqual(self.program(program, no_proxy="127.0.0.1", **settings), "direct")


if __name__ == "__main__":
    main()
