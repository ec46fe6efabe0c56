"""Clients from the top of a module. Each test's name says whether the kit must stop it.

own-account.slow.test.ts provides the servers, and a proxy that gets all requests for AWS.
"""

import asyncio
import contextlib
import os
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import boto3
import pytest
from aiobotocore.session import get_session
from botocore.config import Config
from botocore.exceptions import ClientError
from botocore.stub import Stubber
from moto import mock_aws

ACCOUNT, OTHER = os.environ["ACCOUNT_URL"], os.environ["OTHER_URL"]


def create(service="kms", *, profile=None, variables=(), **options):
    with mock.patch.dict(os.environ, variables):
        return boto3.Session(profile_name=profile).client(service, **options)


with mock.patch.dict(os.environ, AWS_ENDPOINT_URL=ACCOUNT):
    LOOP = asyncio.new_event_loop()
    ASYNC = LOOP.run_until_complete(get_session().create_client("kms").__aenter__())

KMS = boto3.client("kms")
CONFIGURED = create(profile="endpoint")
NAMED = create(profile="endpoint", endpoint_url=OTHER)
NAMED_LIKE_UNUSED_PROFILE = create(endpoint_url=ACCOUNT)
SQS = create("sqs", variables={"AWS_ENDPOINT_URL": OTHER})
S3 = create("s3", variables={"AWS_ENDPOINT_URL": OTHER})
BUCKET = boto3.resource("s3").Bucket("letters")
SESSION = boto3.Session(profile_name="endpoint")
SESSION.client("kms")

CALLS = {
    "default": KMS.list_keys,
    "config_file": CONFIGURED.list_keys,
    "services_section": create(profile="services").list_keys,
    "variable": create(variables={"AWS_ENDPOINT_URL": ACCOUNT}).list_keys,
    "service_variable": create(variables={"AWS_ENDPOINT_URL_KMS": ACCOUNT}).list_keys,
    "setting_in_code": create(profile="endpoint", endpoint_url=f"{ACCOUNT}/").list_keys,
    "default_in_code": create(endpoint_url="https://kms.us-east-1.amazonaws.com").list_keys,
    "fips": create(variables={"AWS_USE_FIPS_ENDPOINT": "true"}).list_keys,
    "dual_stack": create(config=Config(use_dualstack_endpoint=True)).list_keys,
    "cloudhsm": create("cloudhsmv2").describe_clusters,
    "global_service": create("iam").list_roles,
    "virtual_host": lambda: list(BUCKET.objects.all()),
    "upload": lambda: BUCKET.upload_file(__file__, "letter"),
    "aiobotocore": lambda: LOOP.run_until_complete(ASYNC.list_keys()),
}


@pytest.mark.parametrize("name", CALLS)
def test_stopped(keyspan, name):
    CALLS[name]()


def test_stopped_although_caught(keyspan):
    with contextlib.suppress(Exception):
        CONFIGURED.list_keys()


def test_stopped_before_another_failure(keyspan):
    with contextlib.suppress(Exception):
        CONFIGURED.list_keys()
    raise AssertionError


def test_stopped_in_a_thread(keyspan):
    with ThreadPoolExecutor() as pool:
        pool.submit(CONFIGURED.list_keys)


def test_stopped_without_the_variables(keyspan):
    with mock.patch.dict(os.environ, clear=True):
        CONFIGURED.list_keys()


def test_stopped_with_an_empty_account(keyspan_account):
    CONFIGURED.list_keys()


@pytest.fixture
def careless_teardown():
    yield
    with contextlib.suppress(Exception):
        CONFIGURED.list_keys()


def test_stopped_in_a_teardown(careless_teardown, keyspan):
    pass


def test_stopped_unless_per_service_sqs(keyspan):
    SQS.list_queues()


def test_stopped_unless_per_service_s3(keyspan):
    S3.delete_bucket(Bucket="letters")


def test_earlier_session_reaches_keyspan(keyspan):
    with pytest.raises(ClientError, match="UnrecognizedClient"):
        SESSION.client("kms").list_keys()


def test_new_client_reaches_keyspan(keyspan):
    key = boto3.client("kms").create_key()["KeyMetadata"]["KeyId"]
    assert keyspan.client("kms").describe_key(KeyId=key)


def test_moto(keyspan):
    with mock_aws():
        assert KMS.list_keys()["Keys"] == []


def test_stubber(keyspan):
    with Stubber(CONFIGURED) as stubber:
        stubber.add_response("list_keys", {"Keys": [{"KeyId": "stubbed"}]})
        assert CONFIGURED.list_keys()["Keys"] == [{"KeyId": "stubbed"}]


def test_endpoint_in_code(keyspan):
    NAMED.list_aliases()
    NAMED_LIKE_UNUSED_PROFILE.list_aliases()


def test_endpoint_in_a_variable_of_the_test(keyspan):
    create(variables={"AWS_ENDPOINT_URL_KMS": OTHER}).generate_random()


@pytest.fixture(scope="session")
def live_key():
    CONFIGURED.create_key()
    yield
    CONFIGURED.disable_key(KeyId="live")


def test_without_the_fixture(live_key):
    LOOP.run_until_complete(ASYNC.close())


def test_followed_by_the_teardown_of_that_test(keyspan):
    pass
