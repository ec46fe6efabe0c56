"""Saves botocore's sessions from parsing the same data files again.

Each test needs a new session, and parsing the services' models again takes longer than a small
test does. A session gets its own copy of each model, because a test may change it. It also keeps
its own loader and search paths.
"""

import contextlib
import functools
import os
import pickle
import sys
from collections.abc import Callable, Hashable, Iterator
from typing import Any

from keyspan._user_endpoints import watch_session

_loaded: dict[Hashable, Callable[[], Any]] = {}


@contextlib.contextmanager
def share_botocore_data() -> Iterator[None]:
    """Applies to the sessions that are created meanwhile. It never imports botocore."""
    botocore: Any = sys.modules.get("botocore")
    with contextlib.ExitStack() as ending:
        # Without these names, each session loads its own data.
        with contextlib.suppress(AttributeError):
            unregister = botocore.unregister_initializer
            # Any other initializer is either this one, or may set up a loader that must stay.
            if all(initializer is watch_session for initializer in botocore._INITIALIZERS):
                botocore.register_initializer(_prepare_session)
                ending.callback(unregister, _prepare_session)
        yield


def _prepare_session(session: Any) -> None:
    with contextlib.suppress(AttributeError, KeyError):
        create_loader = sys.modules["botocore.session"].create_loader
        read_setting = session.get_config_variable
        # The loader is created late, because the session has no profile or settings yet.
        session.lazy_register_component(
            "data_loader", lambda: _prepare_loader(create_loader(read_setting("data_path")))
        )


def _prepare_loader(loader: Any) -> Any:
    # The loader caches these results, so all clients of a session have the same copy.
    with contextlib.suppress(AttributeError):
        loader.file_loader.load_file = _share_results(loader, loader.file_loader.load_file)
    # This searches the folders of all services.
    with contextlib.suppress(AttributeError):
        loader.list_available_services = _share_results(loader, loader.list_available_services)
    return loader


def _share_results(loader: Any, load: Any) -> Callable[..., Any]:
    # The function is part of the key, because a test may have replaced it.
    function = load.__func__

    def load_once(*args: Hashable, **kwargs: Hashable) -> Any:
        sources = _identify_sources(loader)
        if sources is None:
            return load(*args, **kwargs)
        key = (function, sources, args, tuple(kwargs.items()))
        if key not in _loaded:
            _loaded[key] = _preserve(load(*args, **kwargs))
        return _loaded[key]()

    return load_once


def _preserve(data: Any) -> Callable[[], Any]:
    """Returns a function that copies the data. Unpickling is the quickest way to do that."""
    # The list of all services' endpoints is no model, and is too large to copy for each test.
    if isinstance(data, dict) and _is_endpoint_list(data):
        return lambda: data
    return functools.partial(pickle.loads, pickle.dumps(data, pickle.HIGHEST_PROTOCOL))


def _is_endpoint_list(data: dict[str, Any]) -> bool:
    return any("services" in partition for partition in data.get("partitions", ()))


def _identify_sources(loader: Any) -> tuple[object, ...] | None:
    """Returns None if the loader reads a folder of the user's, whose files a test may change."""
    try:
        folders = tuple(filter(os.path.isdir, loader.search_paths))
        if not _list_installed_folders().issuperset(folders):
            return None
        return folders, type(loader.file_loader), tuple(loader.extras_types)
    except AttributeError:
        return None


def _list_installed_folders() -> set[str]:
    packages = filter(None, map(sys.modules.get, ("botocore", "boto3")))
    return {os.path.join(folder, "data") for package in packages for folder in package.__path__}
