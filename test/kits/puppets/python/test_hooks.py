"""Each phase makes another change (test/kits/set-up-changes.ts)."""

import pytest


@pytest.fixture(scope="module")
def key(keyspan_session):
    kms = keyspan_session.client("kms")
    key = kms.create_key()["KeyMetadata"]["KeyId"]
    yield key
    kms.list_grants(KeyId=key)
    kms.schedule_key_deletion(KeyId=key)


@pytest.fixture
def kms(keyspan, key):
    kms = keyspan.client("kms")
    kms.create_alias(AliasName="alias/a", TargetKeyId=key)
    kms.list_keys()
    yield kms
    kms.list_aliases()
    kms.delete_alias(AliasName="alias/a")


def test_asks_by_itself(request):
    request.getfixturevalue("kms").enable_key(KeyId=request.getfixturevalue("key"))


def test_has_fixtures(kms, key):
    kms.enable_key(KeyId=key)
