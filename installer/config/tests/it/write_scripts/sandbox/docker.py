"""A stub of Docker's API, which serves the files in /run/docker-api."""

import functools
import http.server
import socketserver


class Handler(http.server.SimpleHTTPRequestHandler):
    def address_string(self) -> str:
        return "a client"


socketserver.UnixStreamServer("/run/docker.sock", functools.partial(Handler, directory="/run/docker-api")).serve_forever()
