"""Prints the values of a topic's records that are in a bucket, without a broker: read_bucket.py BUCKET PREFIX TOPIC [KEY_FILE]

It reads uncompressed records. The layout is in docs/architecture/bucket-format.md.
"""

import hmac
import json
import os
import struct
import sys
import zlib

import boto3
from cryptography.hazmat.primitives.ciphers.aead import AESGCM


def varint(data, at):
    value = shift = 0
    while True:
        byte = data[at]
        value |= (byte & 0x7F) << shift
        at, shift = at + 1, shift + 7
        if byte < 0x80:
            return (value >> 1) ^ -(value & 1), at


def values(batches):
    at = 0
    while at < len(batches):
        (length,) = struct.unpack_from(">i", batches, at + 8)
        (count,) = struct.unpack_from(">i", batches, at + 57)
        record = at + 61
        for _ in range(count):
            size, body = varint(batches, record)
            position = body + 1  # after the attributes
            for _ in range(2):  # timestamp and offset
                _, position = varint(batches, position)
            key, position = varint(batches, position)
            value, position = varint(batches, position + max(key, 0))
            yield batches[position:position + max(value, 0)]
            record = body + size
        at += 12 + length


def decrypt(stored, name, key_file):
    with open(key_file, "rb") as lines:
        keys = {hmac.digest(key, b"id", "sha256")[:4]: key for key in map(bytes.strip, lines)}
    cipher = AESGCM(hmac.digest(keys[stored[:4]], b"object " + name.encode(), "sha256"))
    size = 4 + 12 + 65536 + 16
    chunks = (stored[at:at + size] for at in range(0, len(stored), size))
    return b"".join(cipher.decrypt(it[4:16], it[16:], struct.pack("<Q", number)) for number, it in enumerate(chunks))


bucket, prefix, topic, *key_file = sys.argv[1:]
store = boto3.client("s3", endpoint_url=os.environ.get("AWS_ENDPOINT_URL"), region_name=os.environ.get("AWS_REGION"))
pages = store.get_paginator("list_objects_v2").paginate(Bucket=bucket, Prefix=f"{prefix}/topics/{topic}/")
for name in (found["Key"] for page in pages for found in page.get("Contents", [])):
    try:
        segment = store.get_object(Bucket=bucket, Key=name)["Body"].read()
    except store.exceptions.NoSuchKey:  # deleted since the listing
        continue
    if name.endswith(".enc"):
        segment = decrypt(segment, name.removeprefix(f"{prefix}/").removesuffix(".enc"), *key_file)
    (length,) = struct.unpack_from("<I", segment, len(segment) - 12)
    rest, description = segment[:-12 - length], json.loads(segment[-12 - length:-12])
    assert segment.endswith(b"TIDESEG1") and zlib.crc32(rest) == description["crc32"], name
    for value in values(rest[:description["log_bytes"]]):
        sys.stdout.buffer.write(value + b"\n")
