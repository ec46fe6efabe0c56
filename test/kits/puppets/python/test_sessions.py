"""What boto3's sessions share, and what they do not. Each `environment` stands for one test."""

import json

import boto3
import botocore
import pytest
from botocore.loaders import JSONFileLoader, Loader


@pytest.fixture
def environment(keyspan_session):
    return keyspan_session.root.environment


@pytest.fixture
def loaded_files(monkeypatch):
    paths = []
    load_file = JSONFileLoader.load_file

    def record(self, path):
        paths.append(path)
        return load_file(self, path)

    monkeypatch.setattr(JSONFileLoader, "load_file", record)
    return paths


def write_model(folder, name):
    """Gives KMS another name, in the way in which users amend a model."""
    path = folder / "kms/2014-11-01/service-2.sdk-extras.json"
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps({"merge": {"metadata": {"serviceAbbreviation": name}}}))


def read_service_name():
    client = boto3.client("kms", "us-east-1", aws_access_key_id="a", aws_secret_access_key="a")
    return client.meta.service_model.metadata["serviceAbbreviation"]


def find_search_paths():
    return boto3._get_default_session()._session.get_component("data_loader").search_paths


def connect(service, account):
    """The client finds its settings by itself, and may send only if it has found Keyspan."""
    client = boto3.client(service)
    assert client.meta.endpoint_url == account.aws["endpoint_url"]
    return client


def test_files_are_loaded_once(environment, loaded_files):
    for _ in range(2):
        loaded_files.clear()
        with environment():
            boto3.client("kms")
            boto3.Session().client("kms")
            boto3.resource("s3")
    assert loaded_files == []


def find_required_fields():
    model = boto3.client("kms").meta.service_model
    return model.operation_model("DescribeKey").input_shape.required_members


def test_a_changed_model_ends_with_its_session(environment):
    for _ in range(2):
        with environment():
            assert find_required_fields() == ["KeyId"]
            find_required_fields().remove("KeyId")
            assert find_required_fields() == []


def test_a_session_has_one_copy_of_a_model(environment):
    for _ in range(2):
        with environment():
            model = boto3._get_default_session()._session.get_service_data("kms")
            model["shapes"]["DescribeKeyRequest"]["required"].append("GrantTokens")
            assert find_required_fields() == ["KeyId", "GrantTokens"]


def test_a_test_without_keyspan_shares_nothing(loaded_files):
    boto3.setup_default_session()
    read_service_name()
    assert loaded_files != []


def test_credentials_are_replaced(keyspan):
    for account in (keyspan.account(), keyspan.account()):
        with account.environment():
            assert connect("sts", account).get_caller_identity()["Account"] == account.id


def test_region_and_endpoint_are_replaced(keyspan, environment, monkeypatch):
    with environment(), monkeypatch.context() as patch:
        patch.setenv("AWS_DEFAULT_REGION", "eu-west-3")
        patch.setenv("AWS_ENDPOINT_URL_KMS", "http://127.0.0.1:1")
        meta = boto3.client("kms").meta
        assert (meta.region_name, meta.endpoint_url) == ("eu-west-3", "http://127.0.0.1:1")
    with environment():
        assert connect("kms", keyspan).meta.region_name == keyspan.aws["region_name"]


def test_event_handlers_end_with_their_test(keyspan, environment):
    calls = []
    with environment():
        boto3.setup_default_session()
        boto3.DEFAULT_SESSION.events.register("before-call", lambda **_: calls.append("seen"))
        connect("kms", keyspan).list_keys()
    with environment():
        connect("kms", keyspan).list_keys()
    assert calls == ["seen"]


def test_the_data_path_and_its_files_may_change(environment, monkeypatch, tmp_path):
    assert read_service_name() == "KMS"
    for folder, name in [("a", "first"), ("a", "rewritten"), ("b", "elsewhere")]:
        with environment(), monkeypatch.context() as patch:
            write_model(tmp_path / folder, name)
            patch.setenv("AWS_DATA_PATH", str(tmp_path / folder))
            assert read_service_name() == name
    assert read_service_name() == "KMS"


def test_search_paths_neither_grow_nor_leak(environment, tmp_path):
    before = list(find_search_paths())
    write_model(tmp_path, "added")
    with environment():
        find_search_paths().append(str(tmp_path))
        assert read_service_name() == "added"
    assert find_search_paths() == before
    assert read_service_name() == "KMS"


def test_the_loader_of_another_initializer_stays(request, tmp_path):
    def add_models(session):
        session.register_component("data_loader", Loader([str(tmp_path)]))

    write_model(tmp_path, "own")
    botocore.register_initializer(add_models)
    request.addfinalizer(lambda: botocore.unregister_initializer(add_models))
    request.getfixturevalue("keyspan")
    assert read_service_name() == "own"


@pytest.mark.parametrize(
    "name",
    [
        "botocore.register_initializer",
        "botocore.unregister_initializer",
        "botocore.session.Session.lazy_register_component",
    ],
)
def test_another_botocore_loads_its_own_data(request, monkeypatch, loaded_files, name):
    monkeypatch.delattr(name)
    account = request.getfixturevalue("keyspan_account")
    assert connect("kms", account).list_keys()["Keys"] == []
    assert loaded_files != []


def test_moto_mocks_only_its_own_block(keyspan_account, monkeypatch):
    connect("kms", keyspan_account).create_key()
    # moto adds its handler to botocore on import, which may come after the first session
    from moto import mock_aws

    # moto then mocks Keyspan's address, so that a broken mock cannot reach AWS
    monkeypatch.setenv("MOTO_S3_CUSTOM_ENDPOINTS", keyspan_account.aws["endpoint_url"])
    with mock_aws():
        mocked = connect("s3", keyspan_account)
        mocked.create_bucket(Bucket="mocked")
        assert len(mocked.list_buckets()["Buckets"]) == 1
    assert connect("s3", keyspan_account).list_buckets()["Buckets"] == []
