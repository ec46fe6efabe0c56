"""Unpacks the wheels of the AWS CLI and boto3, without the services that Keyspan lacks.

Usage: install-wheels.py WHEELS TARGET
"""

import compileall
import gzip
import json
import py_compile
import shutil
import sys
import zipfile
from pathlib import Path

SERVICES = {"cloudhsmv2", "cloudtrail", "ec2", "iam", "kms", "logs", "s3", "sts"}


def empty_model(service: Path) -> None:
    """Leaves a model without operations, because the CLI crashes if one is missing."""
    newest = max(service.glob("*/service-2.json*"))
    content = newest.read_bytes()
    model = json.loads(gzip.decompress(content) if newest.suffix == ".gz" else content)
    shutil.rmtree(service)
    newest.parent.mkdir(parents=True)
    stub = {"metadata": model["metadata"], "operations": {}, "shapes": {}}
    (newest.parent / "service-2.json").write_text(json.dumps(stub))


def install(wheels: Path, target: Path) -> None:
    for wheel in wheels.glob("*.whl"):
        with zipfile.ZipFile(wheel) as archive:
            archive.extractall(target)
    for service in target.glob("**/botocore/data/*/"):
        if service.name not in SERVICES:
            empty_model(service)
    shutil.rmtree(target / "awscli" / "examples")
    # PyYAML works without it, so the same wheels serve every processor
    for library in target.glob("**/*.so"):
        library.unlink()
    # every call would otherwise compile what it imports, if the image is read-only
    mode = py_compile.PycInvalidationMode.UNCHECKED_HASH
    compileall.compile_dir(target, quiet=1, invalidation_mode=mode)


if __name__ == "__main__":
    install(Path(sys.argv[1]), Path(sys.argv[2]))
