"""A broker with --secure. The command line is its administrator."""

import json
from concurrent.futures import ThreadPoolExecutor

import boto3

from kit import CONFIG, code, sqs, tidelog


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
