"""Plays the scenarios on the server at AMQP_URL, and prints what they see. Arguments select scenarios by name."""

import os
import sys
import traceback
import uuid
from concurrent.futures import ThreadPoolExecutor

from scenario import SCENARIOS, Session
from scenarios import consuming, dead_letters, definitions, frames, publishing, routing  # noqa: F401


def play(name):
    session = Session(os.environ["AMQP_URL"], f"s{uuid.uuid4().hex[:8]}.")
    try:
        SCENARIOS[name](session)
        session.close()
    except Exception:
        session.seen.append("FAILED: " + repr(traceback.format_exc(limit=-3)))
    return [f"{name}: {line}" for line in session.seen]


names = [name for name in SCENARIOS if all(word in name for word in sys.argv[1:])]
with ThreadPoolExecutor(4) as pool:
    print("\n".join(line for lines in pool.map(play, names) for line in lines))
