"""For `scripts/bench cold`: prints the milliseconds per request of the first 300 of one kind."""

import sys
import time

import boto3

REQUESTS = 300

endpoint, work = sys.argv[1:]
kms = boto3.client(
    "kms",
    endpoint_url=endpoint,
    region_name="us-east-1",
    aws_access_key_id="test",
    aws_secret_access_key="test",
)

if work == "CreateKey":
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
