"""The Encryption SDK's hierarchical keyring, with its KMS key in Keyspan.

The keyring stores its branch keys in DynamoDB, which Keyspan lacks, so moto runs beside it.
This example needs Python 3.15 or newer. The SDK imports six, but does not declare it.

    pip install 'aws-encryption-sdk[MPL]' 'moto[server]' six
    moto_server -H 127.0.0.1 -p 5000 &
    export AWS_ENDPOINT_URL=http://127.0.0.1:5000
    keyspan run --per-service -- python branch_keys.py

The keyring caches a branch key for ttl_seconds, and does not call KMS during that time. To test a
disabled KMS key or an injected fault, create a new keyring first.
"""
import os
import aws_encryption_sdk
import boto3
from aws_cryptographic_material_providers.keystore import KeyStore, models
from aws_cryptographic_material_providers.keystore.config import KeyStoreConfig
from aws_cryptographic_material_providers.mpl import AwsCryptographicMaterialProviders
from aws_cryptographic_material_providers.mpl.config import MaterialProvidersConfig
from aws_cryptographic_material_providers.mpl.models import CreateAwsKmsHierarchicalKeyringInput

kms = boto3.client('kms', endpoint_url=os.environ['AWS_ENDPOINT_URL_KMS'])        # Keyspan
dynamodb = boto3.client('dynamodb', endpoint_url=os.environ['AWS_ENDPOINT_URL'])  # moto

key = kms.create_key()['KeyMetadata']['Arn']
store = KeyStore(KeyStoreConfig(
    ddb_client=dynamodb, ddb_table_name='branch-keys', logical_key_store_name='branch-keys',
    kms_client=kms, kms_configuration=models.KMSConfigurationKmsKeyArn(key)))
store.create_key_store(models.CreateKeyStoreInput())
branch = store.create_key(models.CreateKeyInput()).branch_key_identifier

providers = AwsCryptographicMaterialProviders(MaterialProvidersConfig())
keyring = providers.create_aws_kms_hierarchical_keyring(
    CreateAwsKmsHierarchicalKeyringInput(key_store=store, branch_key_id=branch, ttl_seconds=600))
client = aws_encryption_sdk.EncryptionSDKClient()
message, _ = client.encrypt(source=b'hello', keyring=keyring)
store.version_key(models.VersionKeyInput(branch_key_identifier=branch))  # rotates the branch key
plaintext, _ = client.decrypt(source=message, keyring=keyring)
print('decrypted', plaintext.decode())
