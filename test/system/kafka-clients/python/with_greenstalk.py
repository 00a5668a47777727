"""One connection of greenstalk, for test/system/kafka-clients/jobs/connection.ts: it reads commands of beanstalkd's protocol as JSON lines, and writes their answers.

    python with_greenstalk.py HOST PORT   ends with its connection
"""
import base64
import json
import sys

import greenstalk

client = greenstalk.Client((sys.argv[1], int(sys.argv[2])), encoding=None)
words = {error: word.decode() for word, error in greenstalk.ERROR_RESPONSES.items()}


def pair(job):
    return [job.id, base64.b64encode(job.body).decode()]


def reserved(id):
    """As which a worker has a job."""
    return greenstalk.Job(id, b"")


commands = {
    "put": lambda priority, delay, ttr, body: client.put(base64.b64decode(body), priority, delay, ttr),
    "reserve": lambda: pair(client.reserve()),
    "reserve-with-timeout": lambda seconds: pair(client.reserve(timeout=seconds)),
    "reserve-job": lambda id: pair(client.reserve_job(id)),
    "delete": client.delete,
    "release": lambda id, priority, delay: client.release(reserved(id), priority, delay),
    "bury": lambda id, priority: client.bury(reserved(id), priority),
    "touch": lambda id: client.touch(reserved(id)),
    "kick": client.kick,
    "kick-job": client.kick_job,
    "peek": lambda id: pair(client.peek(id)),
    "peek-ready": lambda: pair(client.peek_ready()),
    "peek-delayed": lambda: pair(client.peek_delayed()),
    "peek-buried": lambda: pair(client.peek_buried()),
    "use": client.use,
    "watch": client.watch,
    "ignore": client.ignore,
    "list-tubes": client.tubes,
    "list-tube-used": client.using,
    "list-tubes-watched": client.watching,
    "pause-tube": client.pause_tube,
    "stats": client.stats,
    "stats-tube": client.stats_tube,
    "stats-job": client.stats_job,
}

for line in sys.stdin:
    command, *args = json.loads(line)
    try:
        answer = {"answer": commands[command](*args)}
    except greenstalk.BeanstalkdError as error:
        answer = {"refusal": words[type(error)]}
    print(json.dumps(answer), flush=True)
