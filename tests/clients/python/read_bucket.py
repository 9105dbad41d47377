"""Prints the values of a topic's records that are in a bucket, without a broker: read_bucket.py BUCKET PREFIX TOPIC

It reads uncompressed records. The layout is in docs/architecture/bucket-format.md.
"""

import json
import os
import struct
import sys
import zlib

import boto3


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


bucket, prefix, topic = sys.argv[1:]
store = boto3.client("s3", endpoint_url=os.environ.get("AWS_ENDPOINT_URL"), region_name=os.environ.get("AWS_REGION"))
pages = store.get_paginator("list_objects_v2").paginate(Bucket=bucket, Prefix=f"{prefix}/topics/{topic}/")
for name in (found["Key"] for page in pages for found in page.get("Contents", [])):
    try:
        segment = store.get_object(Bucket=bucket, Key=name)["Body"].read()
    except store.exceptions.NoSuchKey:  # deleted since the listing
        continue
    (length,) = struct.unpack_from("<I", segment, len(segment) - 12)
    rest, description = segment[:-12 - length], json.loads(segment[-12 - length:-12])
    assert segment.endswith(b"TIDESEG1") and zlib.crc32(rest) == description["crc32"], name
    for value in values(rest[:description["log_bytes"]]):
        sys.stdout.buffer.write(value + b"\n")
