"""Each test does with the kit what scenarios.ts tells it to."""

import os
import socket
from datetime import UTC, datetime, timedelta

import boto3
import pytest

from keyspan import KeyspanError


def describe(aws):
    return " ".join(aws.values())


def describe_token(token):
    return f"{token.module} {token.label} {token.slot} {token.pin}"


def describe_request(sent):
    words = sent.action, sent.key, sent.encryption_context.get("tenant"), sent.caller, sent.error
    return " ".join(word or "-" for word in words)


def perform(keyspan, verb, *words):
    if verb == "hsm":
        return getattr(keyspan.hsm(words[0]), words[1])()
    if verb == "fault":
        target = {words[0]: words[1]}
        return keyspan.fault(**target, error=words[2], times=int(words[3]), optional=len(words) > 4)
    if verb == "set":
        return keyspan.clock.set(datetime.fromtimestamp(int(words[0]), UTC)).timestamp()
    return {
        "aws": lambda: describe(keyspan.aws),
        "default-key": lambda: boto3.client("sts")._get_credentials().access_key,
        "account": lambda: describe(keyspan.account().aws),
        "pkcs11": lambda: describe_token(keyspan.pkcs11),
        "token": lambda: describe_token(keyspan.token()),
        "seed": keyspan.seed,
        "snapshot": keyspan.snapshot,
        "restore": keyspan.restore,
        "restore-after-test": keyspan.restore_after_test,
        "now": lambda: keyspan.clock.now().timestamp(),
        "advance": lambda days: keyspan.clock.advance(timedelta(days=int(days))).timestamp(),
        "reset": lambda: keyspan.clock.reset().timestamp(),
        "fired": lambda: sum(fault.fired for fault in keyspan.faults()),
        "requests": lambda: ",".join(map(describe_request, keyspan.requests())),
        "clear-faults": keyspan.clear_faults,
    }[verb](*words)


@pytest.mark.parametrize("number", range(int(os.environ["PUPPET_TESTS"])))
def test_obeys(keyspan, number):
    address = ("127.0.0.1", int(os.environ["PUPPET_PORT"]))
    with socket.create_connection(address) as connection, connection.makefile() as lines:
        for line in lines:
            assert line != "fail\n", "told to fail"
            if line == "skip\n":
                pytest.skip("told to skip")
            try:
                answer = perform(keyspan, *line.split())
            except KeyspanError as error:
                answer = f"{error.code}: {error}"
            connection.sendall(f"{answer}\n".encode())
