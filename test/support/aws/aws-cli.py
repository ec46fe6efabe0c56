"""Debian's AWS CLI without its start: a process that has loaded it forks for each command.

aws-cli.py SOCKET    serves until its input ends, and then removes the socket's folder
"""

import contextlib
import functools
import gc
import os
import shutil
import signal
import socket
import sys
import traceback

import awscli.clidriver
import awscrt.io

# the one that the command line has within itself
from botocore import hooks, loaders

MOST = 1 << 20
SERVICES = {"kms": "list-keys", "cloudhsmv2": "describe-clusters", "iam": "list-users"}


def load():
    """What most commands load, and the thousands of folders that each looks through."""
    listed, known = loaders.Loader.list_available_services, {}
    loaded, files = loaders.JSONFileLoader.load_file, {}

    def list_once(loader, type_name):
        key = (type_name, *loader.search_paths)
        if key not in known:
            known[key] = listed(loader, type_name)
        return known[key]

    def load_once(loader, path):
        if path not in files:
            files[path] = loaded(loader, path)
        return files[path]

    loaders.Loader.list_available_services = list_once
    loaders.JSONFileLoader.load_file = load_once
    hooks.accepts_kwargs = functools.cache(hooks.accepts_kwargs)
    # it starts a thread, which a fork would not have
    start_logging, awscrt.io.init_logging = awscrt.io.init_logging, lambda *_: None
    for service, action in SERVICES.items():
        # a command that asks nobody
        sys.argv = ["aws", service, action, "--generate-cli-skeleton"]
        with open(os.devnull, "w") as nowhere, contextlib.redirect_stdout(nowhere):
            awscli.clidriver.main()
        nobody = {"aws_access_key_id": "-", "aws_secret_access_key": "-"}
        session = awscli.clidriver.create_clidriver().session
        session.create_client(service, region_name="us-east-1", **nobody)
    awscrt.io.init_logging = start_logging
    driver = awscli.clidriver.create_clidriver()
    for service in SERVICES:
        driver.subcommand_table[service].subcommand_table
    # what it read from the files of whoever started this
    driver.session._config = driver.session._profile_map = driver.session._profile = None
    return driver


def run(connection, driver):
    """One command of the unused driver, in the caller's folder, on its input and output."""
    asked, files, _, _ = socket.recv_fds(connection, MOST, 3)
    cwd, count, *words = os.fsdecode(asked).split("\0")
    args, variables = words[: int(count)], words[int(count) :]
    for number, file in enumerate(files):
        os.dup2(file, number)
        os.close(file)
    # the package says where its data is when it is loaded
    data = os.environ["AWS_DATA_PATH"]
    os.environ.clear()
    os.environ.update(variable.split("=", 1) for variable in variables)
    os.environ["AWS_DATA_PATH"] = data
    os.chdir(cwd)
    sys.argv = ["aws", *args]
    sys.stdin = open(0, closefd=False)
    sys.stdout = open(1, "w", closefd=False)
    sys.stderr = open(2, "w", closefd=False)
    try:
        return awscli.clidriver.AWSCLIEntryPoint(driver).main(args)
    except SystemExit as end:
        return end.code if isinstance(end.code, int) else int(end.code is not None)
    except BaseException:
        traceback.print_exc()
        return 1
    finally:
        for stream in (sys.stdout, sys.stderr):
            stream.flush()


def serve(path):
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as listener:
        listener.bind(path)
        listener.listen(16)
        # a collection would touch, and so copy, all that a fork shares
        gc.disable()
        driver = load()
        print("ready", flush=True)
        if os.fork() == 0:
            # ends the server with whoever started it
            sys.stdin.read()
            os.kill(os.getppid(), signal.SIGTERM)
            shutil.rmtree(os.path.dirname(path), ignore_errors=True)
            os._exit(0)
        while True:
            connection, _ = listener.accept()
            if os.fork() == 0:
                signal.signal(signal.SIGCHLD, signal.SIG_DFL)
                code = run(connection, driver)
                connection.send(bytes([code & 0xFF]))
                os._exit(0)
            connection.close()


serve(sys.argv[1])
