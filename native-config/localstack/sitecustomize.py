"""Gives the AWS CLI and boto3 a region in LocalStack's hooks, unless the hook has chosen one.

Python imports this at its start. A variable that was set any earlier would override the region
that the hook has just configured.
"""

import configparser
import os
import re
import sys


def has_configured_region() -> bool:
    named = re.search(r"--profile[ =](\S+)", " ".join(getattr(sys, "orig_argv", [])))
    usual = os.environ.get("AWS_PROFILE") or os.environ.get("AWS_DEFAULT_PROFILE") or "default"
    profile = named.group(1) if named else usual
    paths = [
        os.environ.get("AWS_CONFIG_FILE", "~/.aws/config"),
        os.environ.get("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials"),
    ]
    files = configparser.RawConfigParser(strict=False)
    try:
        files.read(os.path.expanduser(path) for path in paths)
    except (configparser.Error, UnicodeError):
        # the client reports that itself
        return False
    return any(files.has_option(name, "region") for name in (profile, f"profile {profile}"))


if "KEYSPAN_HOOK_REGION" in os.environ and not has_configured_region():
    os.environ.setdefault("AWS_DEFAULT_REGION", os.environ["KEYSPAN_HOOK_REGION"])
