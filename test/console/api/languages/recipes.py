"""The manual's HTTP recipes with requests. Prints one line for each result."""
import gzip
import sys
from datetime import datetime, timedelta, timezone

import requests

session = requests.Session()
session.trust_env = False


def call(method, path, **options):
    response = session.request(method, sys.argv[1] + path, timeout=60, **options)
    if not response.ok:
        print(response.status_code, response.json()["detail"].split(":")[0])
    return response.json() if response.content else None


print(call("POST", "/topics", json={"name": "python", "partitions": None, "settings": {}})["partitions"])
call("POST", "/topics/python/messages", params={"key": "Müller", "header": ["a:1", "b:2"]}, json={"price": 20})
later = datetime.now(timezone.utc) + timedelta(minutes=30)
call("POST", "/topics/python/messages", params={"at": later, "delayName": "p", "replace": True}, data="check payment")
found = call("GET", "/topics/python/messages", params={"json": "price=20", "decode": False, "cursor": None})["items"]
print(found[0]["key"]["text"], len(found[0]["headers"]))

batch = call("POST", "/groups/python/read", data={"topic": "python", "wait": "5s", "commit": False})
call("PUT", "/groups/python/offsets", json=batch)
print(call("GET", "/groups/python", params={"count": True})["partitions"][0]["committed"])

for _ in range(2):
    # A generator makes a chunked body.
    call("POST", "/tubes/python/jobs", data=iter([b"anna@", b"example.com"]), headers={"Idempotency-Key": "a"})
jobs = call("POST", "/tubes/python/reserve", params={"wait": "30s", "limit": 9}, json={})["items"]
print(len(jobs), jobs[0]["body"]["text"])
call("POST", f"/jobs/{jobs[0]['id']}/finish", params={"token": jobs[0]["token"]})

call("POST", "/tubes/python/jobs", data=gzip.compress(b"x"), headers={"Content-Encoding": "gzip"})
call("POST", "/tubes/python/jobs", files={"file": b"x"})
call("POST", "/tubes/python/jobs", params={"delay": 60})
