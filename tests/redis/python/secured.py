"""A broker with --secure."""

import json
import os
import subprocess

import pytest
import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

HOST, PORT = os.environ["REDIS_ADDRESS"].split(":")
CA = f"{os.environ['XDG_CONFIG_HOME']}/tidelog/authority.pem"


def connect(ssl=True, **options):
    return redis.Redis(HOST, PORT, ssl=ssl, ssl_ca_certs=CA, retry=Retry(NoBackoff(), 0), **options)


@pytest.fixture(scope="module", autouse=True)
def users(tmp_path_factory):
    file = tmp_path_factory.mktemp("users") / "password"
    file.write_text("tea-and-biscuits")
    for user, operations in [("shop", "all"), ("default", "write")]:
        for line in [
            f"user add {user} --new-password-file {file}",
            f"acl add {user} --allow {operations} --topic shop*",
        ]:
            subprocess.check_call([os.environ["TIDELOG"], *line.split()])


@pytest.mark.parametrize("protocol", [2, 3])
def test_each_user_has_only_its_acls(protocol):
    shop = connect(username="shop", password="tea-and-biscuits", protocol=protocol)
    sender = connect(password="tea-and-biscuits", protocol=protocol)
    connect(username="admin", password="long-enough").lpush("private", "secret")
    assert [shop.lpush("shop:orders", "a"), sender.lpush("shop:orders", "b")] == [1, 2]
    for denied in [
        lambda: sender.rpop("shop:orders"),
        lambda: sender.lrange("shop:orders", 0, -1),
        lambda: sender.lpush("shop:new", "a"),
        lambda: shop.brpop("missing", 0),
        lambda: shop.llen("private"),
        lambda: shop.rpoplpush("shop:orders", "private"),
        lambda: shop.delete("shop:orders", "private"),
    ]:
        with pytest.raises(redis.exceptions.NoPermissionError):
            denied()
    assert list(shop.scan_iter()) == [b"shop:orders"]
    assert (shop.lrange("shop:orders", 0, -1), shop.delete("shop:orders")) == ([b"b", b"a"], 1)


def test_a_client_needs_tls_and_its_password():
    for options in [{}, {"protocol": 2}, {"username": "shop", "password": "a guess"}]:
        with pytest.raises(redis.AuthenticationError):
            connect(**options).llen("shop:orders")
    with pytest.raises(redis.RedisError):
        connect(ssl=False).ping()


def test_an_imported_user_pushes_only_if_it_may_use_the_default_exchange(tmp_path):
    patterns = {"by-exchange": r"^amq\.default$", "by-queue": "^jobs$"}
    definitions = {
        "users": [{"name": user, "password": "secret"} for user in patterns],
        "permissions": [
            {"user": user, "vhost": "/", "configure": "", "write": pattern, "read": ""}
            for user, pattern in patterns.items()
        ],
        "queues": [{"name": "jobs", "vhost": "/"}],
    }
    (tmp_path / "definitions.json").write_text(json.dumps(definitions))
    subprocess.check_call([os.environ["TIDELOG"], "queue", "import", tmp_path / "definitions.json"])
    with pytest.raises(redis.exceptions.NoPermissionError):
        connect(username="by-queue", password="secret").lpush("jobs", "a")
    assert connect(username="by-exchange", password="secret").lpush("jobs", "b") == 1
