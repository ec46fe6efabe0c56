"""pytest fixtures that run a CloudHSM cluster and a KMS for the duration of the tests."""

import json
import shutil
import subprocess
import sys

import boto3
import pytest

# use the installed command, or else the project's copy; --no stops npx from downloading anything
KEYSPAN = ["keyspan"] if shutil.which("keyspan") else ["npx", "--no", "keyspan"]
# runs inside `keyspan run`: prints the environment, then waits until the tests are done
HOLD = "import json, os, sys; print(json.dumps(dict(os.environ)), flush=True); sys.stdin.read()"


class Keyspan:
    """A running cluster. `env` is the environment for programs that use it."""

    def __init__(self, *options):
        command = [*KEYSPAN, "run", *options, "--", sys.executable, "-c", HOLD]
        self._run = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        line = self._run.stdout.readline()
        if not line:
            raise RuntimeError(f"keyspan run ended with {self._run.wait()}; its error is above")
        self.env = json.loads(line)

    def client(self, service):
        """Returns a boto3 client with the root user's credentials."""
        return boto3.client(
            service,
            endpoint_url=self.env["AWS_ENDPOINT_URL"],
            region_name=self.env["AWS_REGION"],
            aws_access_key_id=self.env["AWS_ACCESS_KEY_ID"],
            aws_secret_access_key=self.env["AWS_SECRET_ACCESS_KEY"],
        )

    def __call__(self, *words):
        """Runs a command on this cluster and returns its result: keyspan("hsm", "list")."""
        answer = subprocess.run([*KEYSPAN, *words, "--json"], env=self.env, check=True, stdout=-1)
        return json.loads(answer.stdout)

    def stop(self):
        self._run.stdin.close()
        self._run.wait()


@pytest.fixture(scope="session")
def keyspan():
    """Starts one cluster for all tests. It stops even if pytest is killed."""
    cluster = Keyspan("--faults")
    yield cluster
    cluster.stop()


@pytest.fixture
def undone(keyspan):
    """Undoes the test's changes to keys, policies, users and the clock."""
    snapshot = keyspan("snapshot", "take")["id"]
    yield
    keyspan("snapshot", "restore", snapshot)
    keyspan("snapshot", "delete", snapshot)
