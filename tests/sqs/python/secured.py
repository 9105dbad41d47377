"""A broker with --secure. The command line is its administrator."""

import json
import subprocess
from concurrent.futures import ThreadPoolExecutor

import boto3

from kit import CONFIG, code, command, sqs, tidelog


def client(service, key):
    return boto3.client(service, config=CONFIG, aws_access_key_id=key["id"], aws_secret_access_key=key["secret"])


def test_a_key_has_the_acls_of_its_user_until_it_is_revoked():
    tidelog("user add shop")
    tidelog("acl add shop --allow all --topic shop-*")
    first, second = (json.loads(tidelog("user key add shop --output json"))[0] for _ in range(2))
    shop = client("sqs", first)
    url = shop.create_queue(QueueName="shop-orders", Attributes={"Policy": "{}"})["QueueUrl"]
    shop.send_message(QueueUrl=url, MessageBody="ü +")
    assert shop.receive_message(QueueUrl=url, AttributeNames=["All"])["Messages"][0]["Attributes"]["SenderId"] == "shop"
    assert url.startswith("https://") and client("sns", first).create_topic(Name="shop-events")

    assert code(shop.create_queue, QueueName="payroll") == "AccessDenied"
    assert code(sqs.list_queues) == "InvalidClientTokenId"
    assert code(client("sqs", first | {"secret": second["secret"]}).list_queues) == "SignatureDoesNotMatch"
    with ThreadPoolExecutor() as pool:
        poll = pool.submit(code, shop.receive_message, QueueUrl=url, WaitTimeSeconds=20)
        tidelog(f"user key remove {first['id']}")
        client("sqs", second).send_message(QueueUrl=url, MessageBody="too late")
        assert poll.result() == "InvalidClientTokenId"
    assert code(shop.list_queues) == "InvalidClientTokenId"
    assert client("sqs", second).list_queues()["QueueUrls"] == [url] and second["id"] in tidelog("user key list")
    tidelog("user remove shop --yes")
    assert code(client("sqs", second).list_queues) == "InvalidClientTokenId"


def test_an_import_does_not_reveal_whether_a_queue_exists(tmp_path):
    password, definitions = tmp_path / "password", tmp_path / "definitions.json"
    password.write_text("long-enough-too")
    definitions.write_text(json.dumps({"queues": [{"name": "hidden", "attributes": {}}]}))
    tidelog(f"user add outsider --produce other --new-password-file {password}")
    line = command(f"queue import {definitions} --user outsider --password-file {password}")
    before = subprocess.run(line, capture_output=True, text=True).stderr
    client("sqs", json.loads(tidelog("user key add admin --output json"))[0]).create_queue(QueueName="hidden")
    assert "CreateQueue" in before and subprocess.run(line, capture_output=True, text=True).stderr == before
