"""The code under test. Nothing in it is specific to Keyspan."""

import aws_encryption_sdk
from aws_cryptographic_material_providers.mpl import AwsCryptographicMaterialProviders
from aws_cryptographic_material_providers.mpl.config import MaterialProvidersConfig
from aws_cryptographic_material_providers.mpl.models import CreateAwsKmsKeyringInput
from pkcs11 import Mechanism, ObjectClass


class Letters:
    """Envelope encryption: each letter is encrypted under its own data key from KMS."""

    def __init__(self, kms, key_arn):
        providers = AwsCryptographicMaterialProviders(MaterialProvidersConfig())
        self._keyring = providers.create_aws_kms_keyring(
            CreateAwsKmsKeyringInput(kms_key_id=key_arn, kms_client=kms)
        )
        self._sdk = aws_encryption_sdk.EncryptionSDKClient()

    def encrypt(self, recipient, text):
        letter, _ = self._sdk.encrypt(
            source=text.encode(), keyring=self._keyring, encryption_context={"to": recipient}
        )
        return letter

    def decrypt(self, recipient, letter):
        text, _ = self._sdk.decrypt(
            source=letter, keyring=self._keyring, encryption_context={"to": recipient}
        )
        return text.decode()


def sign(session, label, letter):
    """Signs with the RSA key that has this label in a PKCS #11 token."""
    key = session.get_key(ObjectClass.PRIVATE_KEY, label=label)
    return key.sign(letter, mechanism=Mechanism.SHA256_RSA_PKCS)
