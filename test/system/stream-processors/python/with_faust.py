"""Counts the values of the topic `words` into `word-counts` with Faust: with_faust.py BROKERS STATE_FOLDER"""
import sys

import faust

brokers, state_folder = sys.argv[1:]
app = faust.App(
    "faust",
    broker=[f"kafka://{address}" for address in brokers.split(",")],
    datadir=state_folder,
    web_enabled=False,
    topic_partitions=1,
    topic_replication_factor=3,
    broker_commit_interval=0.5,
    key_serializer="raw",
    value_serializer="raw",
)
counts = app.Table("counts", default=int)
output = app.topic("word-counts")


@app.agent(app.topic("words"))
async def count(words):
    async for word in words:
        counts[word.decode()] += 1
        await output.send(key=word, value=str(counts[word.decode()]).encode())


sys.argv[1:] = ["worker", "--loglevel", "info"]
app.main()
