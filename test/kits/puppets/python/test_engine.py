"""How the kit treats a process that is slow, hangs or ends."""

import signal
import threading

import pytest

from keyspan import KeyspanError, _engine

STARTED = """echo '{"id":0,"result":{}}'"""
MORE_THAN_A_PIPE_HOLDS = "x" * (1 << 20)


@pytest.fixture
def start(monkeypatch, tmp_path):
    def start_script(script):
        command = tmp_path / "command"
        command.write_text(f"#!/bin/sh\n{STARTED}\n{script}\n")
        command.chmod(0o755)
        monkeypatch.setenv("KEYSPAN_COMMAND", str(command))
        return _engine.Engine([])

    return start_script


def test_long_lines_arrive_whole_without_a_thread(start, monkeypatch):
    monkeypatch.delattr(threading.Thread, "start")
    engine = start("""head -n 1 | sed 's/"params"/"result"/'""")
    assert engine.call("echo", text=MORE_THAN_A_PIPE_HOLDS) == {"text": MORE_THAN_A_PIPE_HOLDS}


@pytest.mark.parametrize("text", ["", MORE_THAN_A_PIPE_HOLDS], ids=["reading", "writing"])
def test_a_process_that_hangs_is_killed(start, text):
    engine = start("exec sleep 600")
    engine._pipes._timeout = 0.01
    with pytest.raises(KeyspanError) as raised:
        engine.call("echo", text=text)
    assert raised.value.code == "KeyspanDeadlineExceeded"
    assert engine._process.wait() == -signal.SIGKILL


def test_the_last_words_of_a_process_are_reported(start):
    engine = start("printf 'out of memory'")
    engine._process.wait()
    with pytest.raises(KeyspanError, match=r"^out of memory$"):
        engine.call("echo")
