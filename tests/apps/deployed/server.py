"""A site that is out of service while it is deployed: `server.py PORT`.

`POST /deploy` with a number of seconds takes it away for so long: then it answers 503. Each answer to
a GET is a line on stdout: the time in seconds since the epoch, and the status.
"""

import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

away_until = 0.0


class Site(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        now = time.time()
        status = 503 if now < away_until else 200
        # One write: print() writes the line end separately, and threads would mix their lines.
        sys.stdout.write(f"{now:.3f} {status}\n")
        sys.stdout.flush()
        self.answer(status)

    def do_POST(self) -> None:
        global away_until
        seconds = float(self.rfile.read(int(self.headers["Content-Length"])))
        away_until = time.time() + seconds
        self.answer(202)

    def answer(self, status: int) -> None:
        self.send_response(status)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        """Lines are for answers alone."""


if __name__ == "__main__":
    server = ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Site)
    print("listening", flush=True)
    server.serve_forever()
