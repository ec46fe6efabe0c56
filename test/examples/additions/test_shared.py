"""Added to the example for pytest. These tests use the installation that SHARED_* describe."""

import os
import time
from pathlib import Path

import boto3
import pytest
from botocore.exceptions import ClientError
from letters import Letters


def connect(service):
    return boto3.client(
        service,
        endpoint_url=os.environ["SHARED_ENDPOINT"],
        region_name="us-east-1",
        aws_access_key_id="test",
        aws_secret_access_key="test",
    )


def wait_for(kms, store, state):
    for _ in range(600):
        found = kms.describe_custom_key_stores(CustomKeyStoreId=store)["CustomKeyStores"][0]
        if found["ConnectionState"] not in ("CONNECTING", "DISCONNECTING"):
            break
        time.sleep(0.1)
    assert found["ConnectionState"] == state, found


def test_an_object_needs_its_key_store():
    kms, s3 = connect("kms"), connect("s3")
    store = kms.create_custom_key_store(
        CustomKeyStoreName="python",
        CloudHsmClusterId=os.environ["SHARED_CLUSTER"],
        TrustAnchorCertificate=os.environ["SHARED_TRUST_ANCHOR"],
        KeyStorePassword=os.environ["SHARED_PASSWORD"],
    )["CustomKeyStoreId"]
    kms.connect_custom_key_store(CustomKeyStoreId=store)
    wait_for(kms, store, "CONNECTED")
    key = kms.create_key(Origin="AWS_CLOUDHSM", CustomKeyStoreId=store)["KeyMetadata"]["Arn"]

    place = {"Bucket": "python", "Key": "to carol/1+1.txt"}
    s3.create_bucket(Bucket="python")
    s3.put_object(**place, Body=b"a letter", ServerSideEncryption="aws:kms", SSEKMSKeyId=key)
    found = s3.get_object(**place, ChecksumMode="ENABLED")
    assert (found["Body"].read(), found["SSEKMSKeyId"]) == (b"a letter", key)

    kms.disconnect_custom_key_store(CustomKeyStoreId=store)
    wait_for(kms, store, "DISCONNECTED")
    with pytest.raises(kms.exceptions.KMSInvalidStateException):
        kms.encrypt(KeyId=key, Plaintext=b"a letter")
    with pytest.raises(ClientError, match="KMS.KMSInvalidStateException"):
        s3.get_object(**place)


def test_write_to_java():
    letter = Letters(connect("kms"), os.environ["SHARED_KEY"]).encrypt("Zoë", "from Python")
    Path(os.environ["SHARED_FOLDER"], "from-python").write_bytes(letter)


def test_read_from_java():
    letter = Path(os.environ["SHARED_FOLDER"], "from-java").read_bytes()
    assert Letters(connect("kms"), os.environ["SHARED_KEY"]).decrypt("Zoë", letter) == "from Java"
