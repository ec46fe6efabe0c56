import pytest
from letters import open_letter, seal


@pytest.fixture(scope="module")
def kms(keyspan):
    return keyspan.client("kms")


@pytest.fixture(scope="module")
def key_id(kms):
    return kms.create_key()["KeyMetadata"]["KeyId"]


def test_a_letter_decrypts_for_its_recipient(kms, key_id):
    letter = seal(kms, key_id, "carol", "Come at eight.")
    assert open_letter(kms, letter) == "Come at eight."
    with pytest.raises(kms.exceptions.InvalidCiphertextException):
        open_letter(kms, {**letter, "to": "mallory"})


def test_a_letter_is_unreadable_when_its_key_is_deleted(keyspan, kms, key_id, undone):
    letter = seal(kms, key_id, "carol", "Forget me.")
    kms.schedule_key_deletion(KeyId=key_id, PendingWindowInDays=7)
    keyspan("clock", "advance", "8d")
    with pytest.raises(kms.exceptions.ClientError):
        open_letter(kms, letter)


def test_no_letter_is_lost_when_an_hsm_dies_mid_request(keyspan, kms, key_id):
    first = keyspan("hsm", "list")[0]
    # the HSM dies after it generates the third data key, but before it responds
    fault = ["--operation", "data-key", "--when", "after", "--nth", "3", "--crash"]
    keyspan("fault", "add", "--hsm", first["id"], *fault)
    texts = [f"letter {number}" for number in range(20)]
    letters = [seal(kms, key_id, "carol", text) for text in texts]
    assert [open_letter(kms, letter) for letter in letters] == texts
    assert keyspan("hsm", "list")[0]["pid"] != first["pid"]
