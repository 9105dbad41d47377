"""A Celery application with its default settings. Run as a program, it starts a worker and sends it tasks."""

import os
import subprocess
import sys

from celery import Celery
from checks import eventually

app = Celery("celery_app", broker=os.environ["AMQP_URL"], backend="rpc://")


@app.task(name="add")
def add(first, second):
    return first + second


@app.task(name="flaky", bind=True)
def flaky(task):
    if task.request.retries < 2:
        raise task.retry(countdown=0.1)
    return task.request.retries


if __name__ == "__main__":
    command = [sys.executable, "-m", "celery", "-A", "celery_app", "worker", "--concurrency=1", "--task-events"]
    worker = subprocess.Popen(command, cwd=os.path.dirname(__file__), stdout=sys.stderr)
    try:
        assert add.delay(1, 2).get(timeout=60) == 3
        # These stay unacknowledged in the worker. They exceed its prefetch limit, which it must be able to raise.
        for _ in range(10):
            add.apply_async((0, 0), countdown=3600)
        assert add.apply_async((2, 3), countdown=0.2).get(timeout=60) == 5
        assert flaky.delay().get(timeout=60) == 2
        scheduled = eventually(app.control.inspect(timeout=5, limit=1).scheduled)
        assert [len(tasks) for tasks in scheduled.values()] == [10], scheduled
    finally:
        worker.terminate()
        worker.wait()
    with app.connection() as connection:
        assert connection.default_channel.queue_declare("celery", passive=True).message_count == 10
    print("done")
