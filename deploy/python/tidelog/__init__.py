"""Private Tidelog brokers for tests. `tidelog fixture` runs them, and cleans up when this process ends."""

import dataclasses
import json
import os
import subprocess
import threading
from collections.abc import Mapping
from importlib import metadata
from pathlib import Path
from typing import Any

__all__ = ["Broker", "Login", "Node", "TidelogError", "binary"]


class TidelogError(Exception):
    """A broker has not started, or a command has failed."""


@dataclasses.dataclass(frozen=True)
class Node:
    """One broker process. Its addresses stay the same across restarts."""

    node_id: int
    pid: int
    bootstrap_servers: str
    amqp_url: str
    sqs_url: str
    redis_url: str
    http_url: str
    schema_registry_url: str
    data_dir: str
    log_file: str


@dataclasses.dataclass(frozen=True)
class Login:
    """The administrator of a secure broker, and the file with the CA of its certificate."""

    user: str
    password: str = dataclasses.field(repr=False)
    ca_file: str


def binary() -> Path:
    """Returns the program that was installed with this package, or the one in TIDELOG_BINARY."""
    if given := os.environ.get("TIDELOG_BINARY"):
        return Path(given)
    installed = [Path(file.locate()) for file in metadata.files("tidelog") or [] if file.name == "tidelog"]
    # After `pip install --target`, the recorded path is wrong.
    for path in [Path(__file__).parent.parent / "bin" / "tidelog", *installed]:
        if path.is_file():
            return path.resolve()
    raise TidelogError("the program tidelog is missing: install the package again, or set TIDELOG_BINARY")


class Broker:
    """A running broker, or a cluster of `nodes` brokers. Use it in a `with` statement, or call `close`.

    `apply` is a setup file, and `settings` have Kafka's names. A method that takes the id of a node, from 1 on, affects
    all nodes without one. The URLs are those of the first node.
    """

    nodes: list[Node]
    login: Login | None

    def __init__(
        self,
        *,
        nodes: int = 1,
        apply: str | os.PathLike[str] | None = None,
        settings: Mapping[str, str | float | bool] | None = None,
        secure: bool = False,
    ) -> None:
        command = [str(binary()), "fixture", f"--nodes={nodes}"]
        command += [f"--apply={os.fspath(apply)}"] if apply is not None else []
        command += ["--secure"] if secure else []
        for name, value in (settings or {}).items():
            command.append(f"--set={name}={str(value).lower() if isinstance(value, bool) else value}")
        self._lock = threading.Lock()
        self._unread = 1
        # In a session of its own, it survives a signal to the test's process group, and can clean up.
        pipe = subprocess.PIPE
        self._process = subprocess.Popen(
            command, stdin=pipe, stdout=pipe, stderr=pipe, encoding="utf-8", start_new_session=True
        )
        try:
            self._read_replies()
        except BaseException:
            self.close()
            raise

    @property
    def bootstrap_servers(self) -> str:
        """The addresses for Kafka clients, separated by commas."""
        return ",".join(node.bootstrap_servers for node in self.nodes)

    @property
    def amqp_url(self) -> str:
        return self.nodes[0].amqp_url

    @property
    def sqs_url(self) -> str:
        """The endpoint for the clients of SQS and SNS."""
        return self.nodes[0].sqs_url

    @property
    def redis_url(self) -> str:
        return self.nodes[0].redis_url

    @property
    def http_url(self) -> str:
        """The URL of the console, the metrics and the HTTP APIs."""
        return self.nodes[0].http_url

    @property
    def schema_registry_url(self) -> str:
        return self.nodes[0].schema_registry_url

    def log(self) -> str:
        """Returns what the nodes have logged, unless the broker is closed."""
        files = [Path(node.log_file) for node in self.nodes]
        return "".join(file.read_text("utf-8", "replace") for file in files if file.exists())

    def reset(self) -> None:
        """Deletes all topics, groups, queues, exchanges and schemas, and applies the setup file again."""
        self._run("reset", None)

    def stop(self, node: int | None = None) -> None:
        """Shuts down in order. The data stays for `start`."""
        self._run("stop", node)

    def kill(self, node: int | None = None) -> None:
        """Ends the process with SIGKILL. The data stays for `start`."""
        self._run("kill", node)

    def start(self, node: int | None = None) -> None:
        """Starts again, with the same data and addresses."""
        self._run("start", node)

    def restart(self, node: int | None = None) -> None:
        self._run("restart", node)

    def pause(self, node: int | None = None) -> None:
        """Freezes the process, so that its connections stay open and get no response."""
        self._run("pause", node)

    def resume(self, node: int | None = None) -> None:
        self._run("resume", node)

    def close(self) -> None:
        """Ends all processes, and removes all files."""
        if self._process.returncode is None:
            self._process.terminate()
            self._process.communicate()

    def __enter__(self) -> Broker:
        return self

    def __exit__(self, *_exception: object) -> None:
        self.close()

    def _run(self, verb: str, node: int | None) -> None:
        with self._lock:
            if self._process.poll() is not None or self._process.stdin is None:
                raise TidelogError("the broker is closed")
            self._unread += 1
            print(verb, "" if node is None else int(node), file=self._process.stdin, flush=True)
            self._read_replies()

    def _read_replies(self) -> None:
        """Reads the reply to the last command. Earlier ones are unread if a timeout has interrupted their commands."""
        reply: dict[str, Any] = {}
        while self._unread:
            line = self._process.stdout.readline() if self._process.stdout else ""
            if not line:
                raise TidelogError(self._process.communicate()[1].strip() or "the broker has ended")
            self._unread -= 1
            reply = json.loads(line)
        if "error" in reply:
            raise TidelogError(reply["error"])
        names = [field.name for field in dataclasses.fields(Node)]
        self.nodes = [Node(**{name: node[name] for name in names}) for node in reply["nodes"]]
        self.login = reply["login"] and Login(**reply["login"])
