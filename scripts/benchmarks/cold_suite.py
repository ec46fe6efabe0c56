"""For `scripts/bench cold`: prints the milliseconds per request of the first 300 of one kind.

The kind `tests` is a suite of 200 tests, each of which uses a new key.
"""

import sys
import time

import boto3

REQUESTS = 300
TESTS = 200

endpoint, work = sys.argv[1:]
kms = boto3.client(
    "kms",
    endpoint_url=endpoint,
    region_name="us-east-1",
    aws_access_key_id="test",
    aws_secret_access_key="test",
)

if work == "tests":
    for _ in range(TESTS):
        key = kms.create_key()["KeyMetadata"]["KeyId"]
        encrypted = kms.encrypt(KeyId=key, Plaintext=b"letter")["CiphertextBlob"]
        assert kms.decrypt(CiphertextBlob=encrypted)["Plaintext"] == b"letter"
    sys.exit()
elif work == "CreateKey":
    send, params = kms.create_key, {}
elif work == "Encrypt":
    key = kms.create_key()["KeyMetadata"]["KeyId"]
    send, params = kms.encrypt, {"KeyId": key, "Plaintext": bytes(32)}
else:
    key = kms.create_key(KeySpec=work, KeyUsage="SIGN_VERIFY")["KeyMetadata"]["KeyId"]
    send = kms.sign
    params = {"KeyId": key, "Message": bytes(32), "SigningAlgorithm": "ECDSA_SHA_256"}

begin = time.perf_counter()
for _ in range(REQUESTS):
    send(**params)
print((time.perf_counter() - begin) * 1000 / REQUESTS)
