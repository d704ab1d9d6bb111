"""HTTP with JSON, and with TLS as configured by libprocess' environment variables."""

import http.client
import http.server
import json
import socket
import socketserver
import ssl
import threading
import urllib.parse

PATIENCE = 10


class Answer(Exception):
    """An answer other than 200 with JSON, to be returned or raised."""

    def __init__(self, status, body=""):
        super().__init__(body)
        self.status, self.body = status, body


class Tls:
    """The TLS settings of this process. Like the real Mesos without SSL_VERIFY_CERT, it verifies no certificates."""

    server = client = downgrade = None

    @classmethod
    def load(cls, variables):
        """Reads libprocess' environment variables."""
        if variables.get("SSL_ENABLED") in ("1", "true"):
            cls.downgrade = variables.get("SSL_SUPPORT_DOWNGRADE") in ("1", "true")
            cls.server, cls.client = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            cls.server.load_cert_chain(variables.get("SSL_CERT_FILE", ""), variables.get("SSL_KEY_FILE"))
            cls.client.check_hostname, cls.client.verify_mode = False, ssl.CERT_NONE


class Server(socketserver.ThreadingTCPServer):
    """An HTTP server that answers requests with `answer(method, path, body)`, one request per connection."""

    allow_reuse_address = daemon_threads = True
    request_queue_size = 128
    # The required header `Authorization`, if credentials are required.
    wanted = None

    def __init__(self, address):
        super().__init__(address, Handler)

    def authorize(self, _path: str, header: "str | None") -> None:
        if self.wanted not in (None, header):
            raise Answer(401)

    def start(self, answer):
        self.answer = answer
        threading.Thread(target=self.serve_forever, args=(None,), daemon=True).start()

    def finish_request(self, request, client_address):
        request.settimeout(PATIENCE)
        # A handshake begins with 0x16.
        if Tls.server is None or (Tls.downgrade and request.recv(1, socket.MSG_PEEK) != b"\x16"):
            return super().finish_request(request, client_address)
        with Tls.server.wrap_socket(request, server_side=True) as secure:
            super().finish_request(secure, client_address)
            secure.unwrap()

    # Disconnected clients are not reported.
    handle_error = lambda *_: None  # noqa: E731


class Handler(http.server.BaseHTTPRequestHandler):
    """Passes requests to the server's function."""

    protocol_version = "HTTP/1.1"

    def answer(self, path, body):
        return self.server.answer(self.command, path, body)

    def handle_one(self):
        path = urllib.parse.unquote(self.path.partition("?")[0])
        try:
            body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
            self.server.authorize(path, self.headers.get("Authorization"))
            answered = self.answer(path, body)
        except Answer as other:
            answered = other
        status, value = (answered.status, answered.body) if isinstance(answered, Answer) else (200, answered)
        is_text = isinstance(value, str)
        content = (value if is_text else json.dumps(value, separators=(",", ":"))).encode()
        headers = {"Content-Type": "text/plain" if is_text else "application/json", "Connection": "close"}
        self.send_response(status)
        for name, text in (headers | {"Content-Length": str(len(content))}).items():
            self.send_header(name, text)
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_POST = do_PUT = do_DELETE = handle_one
    log_message = lambda *_: None  # noqa: E731


def parsed(body):
    """Parses the JSON object in a request."""
    try:
        return dict(json.loads(body))
    except (TypeError, ValueError):
        raise Answer(400, {"message": "Invalid JSON"}) from None


def ask(method, address, path, value=None):
    """Returns the JSON of an answer with status 200. Raises an Answer for another one, an OSError without any."""
    if isinstance(address, dict):  # as in a master's node in ZooKeeper
        address = (address["ip"], address["port"])
    connection = http.client.HTTPConnection(*address, timeout=PATIENCE)
    if Tls.client:
        connection = http.client.HTTPSConnection(*address, timeout=PATIENCE, context=Tls.client)
    try:
        connection.request(method, path, None if value is None else json.dumps(value))
        response = connection.getresponse()
        text = response.read().decode()
        if response.status != 200:
            raise Answer(response.status, text.strip())
        return json.loads(text)
    except (http.client.HTTPException, ValueError) as error:
        raise OSError(f"{address} did not answer to {path}: {error!r}") from error
    finally:
        connection.close()
