"""A Celery application. Its task reports through another queue, because SQS has no result backend."""

import os
import subprocess
import sys

from celery import Celery

from kit import Queue, eventually

app = Celery("celery_app", broker=os.environ["AWS_ENDPOINT_URL"].replace("http://", "sqs://any:any@"))


@app.task(name="flaky", bind=True)
def flaky(task):
    if task.request.retries < 2:
        raise task.retry(countdown=0.1)
    Queue(name="results").send(f"after {task.request.retries} retries")


def test_tasks_have_an_eta_and_retries():
    flaky.apply_async(countdown=600)
    flaky.apply_async(countdown=0.2)
    command = [sys.executable, "-m", "celery", "-A", "celery_app", "worker", "--concurrency=1"]
    with subprocess.Popen(command, cwd=os.path.dirname(__file__)) as worker:
        try:
            assert eventually(Queue(name="results").bodies) == ["after 2 retries"]
            eventually(lambda: Queue(name="celery").counts() == [0, 1, 0])
        finally:
            worker.terminate()
