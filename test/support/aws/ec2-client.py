"""Makes EC2 calls with the system's botocore. Reads one call per line as JSON, and answers likewise."""

import functools
import json
import sys

import botocore.session
from botocore import xform_name
from botocore.config import Config
from botocore.exceptions import ClientError

session = botocore.session.get_session()


@functools.cache
def connect(url, region, key, secret, token):
    # without validation, so that invalid values reach the server
    config = Config(parameter_validation=False, retries={"max_attempts": 1}, proxies={})
    credentials = {"aws_access_key_id": key, "aws_secret_access_key": secret, "aws_session_token": token}
    return session.create_client("ec2", region, endpoint_url=url, config=config, **credentials)


for line in sys.stdin:
    target, action, params = json.loads(line)
    try:
        answer = getattr(connect(*target), xform_name(action))(**params)
    except ClientError as error:
        answer = error.response
    except Exception as error:
        answer = {"Error": {"Code": "botocore", "Message": repr(error)}, "ResponseMetadata": {}}
    print(json.dumps(answer, default=str), flush=True)
