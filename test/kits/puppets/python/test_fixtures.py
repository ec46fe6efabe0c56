"""How the plugin treats fixtures. No client that takes its settings from os.environ sends."""

import os

import boto3
import pytest

from keyspan import KeyspanError


def find_endpoint():
    return boto3.client("kms", region_name="us-east-1").meta.endpoint_url


def be_refused(keyspan, name):
    keyspan.client("kms").describe_key(KeyId=f"alias/{name}")


@pytest.fixture(scope="session", autouse=True)
def dummy_credentials():
    os.environ["AWS_ACCESS_KEY_ID"] = "dummy"


@pytest.fixture(scope="module")
def module_endpoint(keyspan_session):
    yield find_endpoint()
    assert find_endpoint() == keyspan_session.aws["endpoint_url"]


@pytest.fixture
def early_endpoint():
    return find_endpoint()


@pytest.fixture(scope="module")
def failing_setup(keyspan_session):
    be_refused(keyspan_session, "setup")


@pytest.fixture
def failing_teardown(keyspan):
    yield
    be_refused(keyspan, "teardown")


@pytest.fixture(scope="class")
def undisturbed_teardown(keyspan_session):
    yield
    assert keyspan_session.faults() == []


def test_all_fixtures_find_keyspan(early_endpoint, module_endpoint, keyspan):
    assert early_endpoint == module_endpoint == find_endpoint() == keyspan.aws["endpoint_url"]
    assert os.environ["AWS_ACCESS_KEY_ID"] == keyspan.aws["aws_access_key_id"]


class TestWithItsOwnFixture:
    def test_ends_before_that(self, undisturbed_teardown, keyspan):
        keyspan.fault(action="kms:Sign", drop=True, optional=True)


class TestWithARequiredFault:
    def test_fails_for_its_fault(self, undisturbed_teardown, keyspan):
        keyspan.fault(action="kms:Sign", drop=True)


@pytest.fixture
def late_request(keyspan):
    yield
    keyspan.client("kms").list_keys()


def test_has_a_fault_that_fires_in_teardown(late_request, keyspan):
    keyspan.fault(action="kms:ListKeys", delay="1ms")


def test_keeps_its_own_error_in_a_block(keyspan_session):
    def fail():
        with keyspan_session.begin_test("block") as test:
            test.fault(action="kms:Sign", drop=True)
            raise LookupError

    with pytest.raises(LookupError):
        fail()


def test_bad_values_are_refused(keyspan):
    with pytest.raises(TypeError):
        keyspan.clock.advance(30)
    with pytest.raises(KeyspanError, match="not valid JSON"):
        keyspan.seed({"keys": float("nan")})


def test_fails_in_setup(failing_setup):
    pass


def test_fails_with_only_the_session(keyspan_session):
    be_refused(keyspan_session, "call")


def test_fails_in_teardown(failing_teardown):
    pass


def test_without_keyspan_has_its_own_environment():
    assert "AWS_ENDPOINT_URL" not in os.environ
    assert os.environ["AWS_ACCESS_KEY_ID"] == "dummy"
