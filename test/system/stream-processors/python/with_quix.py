"""Counts the keys of the topic `words` into `word-counts` with Quix Streams: with_quix.py BROKERS STATE_FOLDER"""
import sys

from quixstreams import Application

brokers, state_folder = sys.argv[1:]
app = Application(
    broker_address=brokers,
    consumer_group="quix",
    auto_offset_reset="earliest",
    state_dir=state_folder,
    # Each checkpoint writes the changed counts to the changelog, so small ones leave something to compact.
    commit_every=5,
    commit_interval=0.5,
)


def count(_, state):
    total = state.get("count", 0) + 1
    state.set("count", total)
    return total


words = app.dataframe(app.topic("words", value_deserializer="str"))
words.apply(count, stateful=True).to_topic(app.topic("word-counts"))
app.run()
