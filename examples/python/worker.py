"""A worker that takes part in flows through the HTTP API, with nothing but Python's standard library.

    python3 worker.py count    # a child: counts the words of {"text": "..."}
    python3 worker.py total    # a parent: adds up the results of its children

It needs a broker at RINGMQ_BROKER, by default 127.0.0.1:9092. Bodies and results are JSON, as a Task of the job library
expects them, so the other jobs of a flow can run in Node.js.

For a secured broker, set BROKER_CA to the path of its ca.pem, and BROKER_USER and BROKER_PASSWORD to the login of a
user with the role `worker` on the tubes.
"""
import json
import os
import signal
import ssl
import sys
import threading
import traceback
from base64 import b64encode
from http.client import HTTPException
from urllib.error import HTTPError
from urllib.parse import urlencode
from urllib.request import Request, urlopen

TLS = ssl.create_default_context(cafile=os.environ["BROKER_CA"]) if "BROKER_CA" in os.environ else None
API = f"{'https' if TLS else 'http'}://{os.environ.get('RINGMQ_BROKER', '127.0.0.1:9092')}/api/v1"
ATTEMPTS_MAX = 3


class Unavailable(Exception):
    """The request can be repeated later."""


class JobLost(Exception):
    """The job was cancelled, or its reservation has ended. The worker must leave it alone."""


def call(method, path, body=None, **query):
    request = Request(f"{API}{path}?{urlencode(query)}", data=body.encode() if body else None, method=method)
    if TLS and "BROKER_USER" in os.environ:
        login = f"{os.environ['BROKER_USER']}:{os.environ['BROKER_PASSWORD']}"
        request.add_header("Authorization", f"Basic {b64encode(login.encode()).decode()}")
    try:
        with urlopen(request, timeout=40, context=TLS) as response:
            return json.loads(response.read() or "null")
    except HTTPError as error:
        if error.code == 429 or error.code >= 500:
            raise Unavailable(error) from None
        problem = json.load(error)
        is_lost = path.startswith("/jobs/") and error.code in (404, 409)
        raise (JobLost if is_lost else RuntimeError)(problem["detail"]) from None
    except (OSError, HTTPException) as error:
        cause = getattr(error, "reason", error)
        if isinstance(cause, ssl.SSLCertVerificationError):
            sys.exit(f"check BROKER_CA and RINGMQ_BROKER: {cause}")
        # A secured broker closes a connection without TLS, but so does any broker that stops.
        if not TLS and isinstance(cause, (ConnectionResetError, BrokenPipeError)):
            raise Unavailable(f"{cause}; if it is secured, set BROKER_CA, BROKER_USER and BROKER_PASSWORD") from None
        raise Unavailable(error) from None


class Job:
    """A reserved job. Within `with`, a thread touches it, which keeps it reserved and reveals a cancellation."""

    def __init__(self, item):
        self.item = item
        self.progress = None
        self._ended = threading.Event()
        self._loss = None

    def __enter__(self):
        threading.Thread(target=self._touch, daemon=True).start()

    def __exit__(self, *_):
        self._ended.set()

    def _touch(self):
        while not self._ended.wait(min(1, self.item["ttrMs"] / 3000)):
            try:
                self.send("PUT", "progress", json.dumps(self.progress))
            except Unavailable:
                pass  # The next touch may reach a new leader.
            except JobLost as loss:
                self._loss = loss
                self._ended.set()

    def send(self, method, action, body=None, **query):
        call(method, f"/jobs/{self.item['id']}/{action}", body, token=self.item["token"], **query)

    def check(self, wait_seconds=0):
        """Raises JobLost if the work should stop. Long handlers call this between their steps."""
        if self._ended.wait(wait_seconds):
            raise self._loss

    def results(self):
        """Yields the results of the job's children, and fails if one is missing."""
        query = {}
        while True:
            page = call("GET", f"/jobs/{self.item['id']}/children", **query)
            for child in page["items"]:
                if child["state"] != "done" or child["isResultDropped"]:
                    raise RuntimeError(f"the result of child {child['id']} is missing")
                yield child["result"] and json.loads(child["result"]["text"])
            if page["cursor"] is None:
                return
            query = {"cursor": page["cursor"]}


def count(value, job):
    words = 0
    for number, line in enumerate(value["text"].splitlines(), 1):
        job.progress = {"line": number}
        job.check(wait_seconds=0.1)  # The wait stands for slow work.
        words += len(line.split())
    return words


def total(_value, job):
    return sum(job.results())


def run(job, handler):
    try:
        with job:
            result = handler(json.loads(job.item["body"]["text"] or "null"), job)
        job.send("PUT", "result", json.dumps(result))
    except (JobLost, Unavailable):
        raise
    except Exception as error:
        # The broker keeps the start of a long stack trace, but Python puts the cause at its end.
        stack, summary = traceback.format_exc(limit=-10), repr(error)[:256]
        if job.item["attempts"] < ATTEMPTS_MAX:
            job.send("POST", "release", stack, error=summary, delay=f"{100 * 2 ** job.item['attempts']}ms")
        else:
            job.send("POST", "bury", stack, error=summary)


def work(tube, handler):
    # At a signal, the worker finishes its job before it exits.
    stopping = threading.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: stopping.set())
    while not stopping.is_set():
        try:
            for item in call("POST", f"/tubes/{tube}/reserve", wait="2s")["items"]:
                run(Job(item), handler)
        except JobLost as loss:
            print(loss, flush=True)
        except Unavailable as error:
            # A job whose outcome could not be sent runs again after its time to run.
            print(f"the broker is unavailable: {error}", flush=True)
            stopping.wait(1)


if __name__ == "__main__":
    handlers = {"count": count, "total": total}
    if len(sys.argv) != 2 or sys.argv[1] not in handlers:
        sys.exit(__doc__)
    work(sys.argv[1], handlers[sys.argv[1]])
