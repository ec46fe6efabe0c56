"""Creates a key and a grant and uses them through boto3, either naively or carefully."""

import os
import sys
import time

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

CAREFUL = sys.argv[1] == "careful"
CONFIG = Config(retries={"mode": "legacy", "total_max_attempts": 3 if CAREFUL else 1})


def connect(**credentials):
    return boto3.client("kms", endpoint_url=os.environ["AWS_ENDPOINT_URL"], config=CONFIG, **credentials)


def patiently(call, **params):
    while True:
        try:
            return call(**params)
        except ClientError as error:
            if not CAREFUL or error.response["Error"]["Code"] != "NotFoundException":
                raise
            time.sleep(0.1)


kms = connect()
# fails if the previous run's key is still there
assert kms.get_paginator("list_keys").paginate().build_full_result()["Keys"] == []
key = kms.create_key()["KeyMetadata"]["Arn"]
for _ in range(4):
    patiently(kms.encrypt, KeyId=key, Plaintext=b"hello")
grant = kms.create_grant(
    KeyId=key, Name="alice", GranteePrincipal="arn:aws:iam::111122223333:user/alice", Operations=["Encrypt"]
)
tokens = [grant["GrantToken"]] if sys.argv[2:] != ["without-token"] else []
alice = connect(aws_access_key_id="AKIDALICE", aws_secret_access_key="alice-of-the-tests")
alice.encrypt(KeyId=key, Plaintext=b"hello", GrantTokens=tokens)
