"""The suite of `scripts/bench pytest`: the same small test, on moto and on Keyspan."""

import os

import boto3
import pytest

many = pytest.mark.parametrize("number", range(int(os.environ["BENCH_TESTS"])))


def use_new_key(kms, number):
    assert kms.list_keys()["Keys"] == []
    key = kms.create_key()["KeyMetadata"]["KeyId"]
    text = f"letter {number}".encode()
    encrypted = kms.encrypt(KeyId=key, Plaintext=text)["CiphertextBlob"]
    assert kms.decrypt(CiphertextBlob=encrypted)["Plaintext"] == text


@many
def test_moto(number):
    from moto import mock_aws

    with mock_aws():
        use_new_key(boto3.client("kms", region_name="us-east-1"), number)


@many
def test_moto_with_one_session(number):
    from moto import mock_aws

    with mock_aws(config={"core": {"reset_boto3_session": False}}):
        use_new_key(boto3.client("kms", region_name="us-east-1"), number)


@many
def test_own_client(keyspan_account, number):
    use_new_key(boto3.client("kms", endpoint_url=os.environ["AWS_ENDPOINT_URL"]), number)


@many
def test_kit_client(keyspan_account, number):
    use_new_key(keyspan_account.client("kms"), number)
