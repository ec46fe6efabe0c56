"""The kit beside plugins and mocks that replace parts of Python's library."""

import os
import selectors
from datetime import timedelta
from unittest import mock

import pytest
from freezegun import freeze_time


@pytest.fixture(params=["fs", "socket_disabled", "frozen_time", "mocked_system_calls"])
def neighbor(request):
    request.getfixturevalue(request.param)


@pytest.fixture
def frozen_time():
    with freeze_time("2001-02-03"):
        yield


@pytest.fixture
def mocked_system_calls(monkeypatch):
    for module, name in [(os, "read"), (os, "write"), (selectors, "DefaultSelector")]:
        monkeypatch.setattr(module, name, mock.Mock(side_effect=AssertionError(name)))


def control(keyspan):
    assert keyspan.account().id != keyspan.account_id
    first = keyspan.clock.advance("1d")
    assert keyspan.clock.advance("30d") - first >= timedelta(days=30)


def test_neighbor_starts_after_the_kit(keyspan, neighbor):
    control(keyspan)


def test_neighbor_starts_before_the_kit(neighbor, keyspan):
    control(keyspan)


def test_all_neighbors_together(fs, socket_disabled, frozen_time, keyspan):
    fs.create_file("/etc/app.conf")
    control(keyspan)


def test_a_later_test_reaches_kms(keyspan):
    assert keyspan.client("kms").create_key()["KeyMetadata"]["Enabled"]
