"""The fixtures `tidelog` and `tidelog_cluster`. pytest finds them through the wheel's entry point."""

from collections.abc import Iterator
from typing import Any

import pytest

from . import Broker


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addini("tidelog_apply", "setup file for each Tidelog broker, relative to pytest's root directory")


def pytest_configure(config: pytest.Config) -> None:
    marker = "tidelog(nodes=1, apply=None, settings=None, secure=False): options for the test's Tidelog broker"
    config.addinivalue_line("markers", marker)


@pytest.fixture
def tidelog(request: pytest.FixtureRequest) -> Iterator[Broker]:
    """A private broker for Kafka, AMQP, SQS and Redis clients."""
    yield from _run(request, nodes=1)


@pytest.fixture
def tidelog_cluster(request: pytest.FixtureRequest) -> Iterator[Broker]:
    """A private cluster of three brokers."""
    yield from _run(request, nodes=3)


def _run(request: pytest.FixtureRequest, nodes: int) -> Iterator[Broker]:
    options: dict[str, Any] = {"nodes": nodes, "apply": request.config.getini("tidelog_apply") or None}
    for marker in reversed(list(request.node.iter_markers("tidelog"))):  # the closest one wins
        if marker.args:
            raise TypeError("the marker tidelog takes only keyword arguments, such as apply='setup.yaml'")
        options.update(marker.kwargs)
    if options["apply"] is not None:
        options["apply"] = request.config.rootpath / options["apply"]
    with Broker(**options) as broker:
        yield broker
        request.node.add_report_section("teardown", "tidelog", broker.log())
