"""Uses S3 through boto3 as an application would, and prints what it saw as JSON."""

import io
import json
import os
import urllib.error
import urllib.request

import boto3
from botocore.config import Config

s3 = boto3.client("s3")
v4 = boto3.client("s3", config=Config(signature_version="s3v4"))
key = boto3.client("kms").create_key()["KeyMetadata"]["Arn"]
kms = {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": key}
own = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": os.urandom(32)}
data = os.urandom(9 << 20)
seen = {}


def download(name, **extra):
    target = io.BytesIO()
    s3.download_fileobj("boto", name, target, ExtraArgs=extra)
    return target.getvalue()


def fetch(client, name, method="get_object", body=None, **params):
    url = client.generate_presigned_url(method, {"Bucket": "boto", "Key": name, **params})
    headers = {"Content-Type": params["ContentType"]} if body else {}
    request = urllib.request.Request(url, body, headers, method="PUT" if body else "GET")
    try:
        return urllib.request.urlopen(request).read().decode()
    except urllib.error.HTTPError as error:
        return error.read().decode().split("Message>")[1]


# managed transfers use parts from 8 MiB on
s3.upload_fileobj(io.BytesIO(data), "boto", "large", ExtraArgs=own)
source = {"CopySource" + name: value for name, value in own.items()}
s3.copy({"Bucket": "boto", "Key": "large"}, "boto", "copy", ExtraArgs={**kms, **source})
seen["transfers"] = [download("large", **own) == data, download("copy") == data]

seen["checksums"] = []
for name in s3.meta.service_model.shape_for("ChecksumAlgorithm").enum:
    if name == "MD5":
        continue  # boto3 does not compute this one
    s3.put_object(Bucket="boto", Key="summed", Body=b"dear bob", ChecksumAlgorithm=name, **kms)
    answer = s3.get_object(Bucket="boto", Key="summed", ChecksumMode="ENABLED")
    if answer["Body"].read() == b"dear bob" and "Checksum" + name in answer:
        seen["checksums"].append(name)

odd = "odd/a b+c%\x01é"
fetch(s3, odd, "put_object", b"dear bob", ContentType="text/plain")
seen["presigned"] = [
    fetch(s3, odd, ResponseContentDisposition='attachment; filename="a b"'),
    fetch(v4, "summed"),
    fetch(s3, "summed"),
]

pages = s3.get_paginator("list_objects_v2").paginate(Bucket="boto", PaginationConfig={"PageSize": 1})
seen["keys"] = [one["Key"] for page in pages for one in page["Contents"]]
v2 = boto3.client("s3", config=Config(signature_version="s3"))
seen["version2"] = v2.list_objects(Bucket="boto", Delimiter="/")["CommonPrefixes"]
try:
    s3.get_object(Bucket="boto", Key="absent")
except s3.exceptions.NoSuchKey as error:
    seen["absent"] = error.response["Error"]["Key"]
print(json.dumps(seen))
