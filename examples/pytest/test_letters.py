import uuid
from pathlib import Path

import pkcs11
import pytest
from aws_encryption_sdk.exceptions import AWSEncryptionSDKClientError
from cryptography.hazmat.primitives.asymmetric.padding import PKCS1v15
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import load_der_public_key
from letters import Letters, sign
from pkcs11.util.rsa import encode_rsa_public_key


@pytest.fixture
def letters(keyspan):
    kms = keyspan.account().client("kms")
    return Letters(kms, kms.create_key()["KeyMetadata"]["Arn"])


def test_only_the_recipient_reads_a_letter(letters):
    letter = letters.encrypt("carol", "Come at eight.")
    assert letters.decrypt("carol", letter) == "Come at eight."
    with pytest.raises(Exception, match="(?i)encryption context"):
        letters.decrypt("mallory", letter)


def test_the_senders_role_cannot_read_letters(keyspan):
    keyspan.seed(Path(__file__).with_name("seed.yaml"))
    key = keyspan.client("kms").describe_key(KeyId="alias/letters")["KeyMetadata"]["Arn"]
    letters = Letters(keyspan.acting_as("role/sender").client("kms"), key)
    letter = letters.encrypt("carol", "Come at eight.")
    with pytest.raises(AWSEncryptionSDKClientError):
        letters.decrypt("carol", letter)
    assert "kms:Decrypt" in keyspan.refusals()


def test_letters_survive_the_loss_of_any_hsm(keyspan, letters):
    earlier = letters.encrypt("carol", "Come at eight.")
    for zone in "abc":
        keyspan.hsm(zone).kill()
        assert letters.decrypt("carol", earlier) == "Come at eight."
        assert letters.decrypt("dave", letters.encrypt("dave", zone)) == zone
        keyspan.hsm(zone).start()


def test_signing_survives_the_loss_of_any_hsm(keyspan):
    token = pkcs11.lib(keyspan.pkcs11.module).get_token(token_label=keyspan.pkcs11.label)
    label = str(uuid.uuid4())
    with token.open(rw=True, user_pin=keyspan.pkcs11.pin) as session:
        # a stored key is on every HSM, whereas a session key would die with its HSM
        public, _ = session.generate_keypair(
            pkcs11.KeyType.RSA,
            2048,
            label=label,
            store=True,
            private_template={pkcs11.Attribute.EXTRACTABLE: False},
        )
        verifier = load_der_public_key(encode_rsa_public_key(public))
        for zone in "abc":
            keyspan.hsm(zone).kill()
            verifier.verify(sign(session, label, b"a letter"), b"a letter", PKCS1v15(), SHA256())
            keyspan.hsm(zone).start()
