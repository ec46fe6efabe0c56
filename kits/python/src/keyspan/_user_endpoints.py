"""Keeps a test's requests from the endpoints that the user's own AWS settings give.

A client chooses its endpoint when it is created, which may be long before Keyspan starts. Only
then can we tell whether the settings or the code chose it, so each client is examined at once.
"""

import contextlib
import functools
import os
import sys
from collections.abc import Iterator, Mapping
from typing import Any
from urllib.parse import urlsplit

from keyspan._engine import KeyspanError

_REMEDY = (
    "A client keeps the endpoint that it had when it was created, such as at the top of a module. "
    "Create it during the test, or run `keyspan run -- pytest`. If that endpoint is another "
    "emulator's, add --per-service to keyspan_options, and name the service in --except if "
    "Keyspan has it too."
)


def _find_variable(variables: Mapping[str, str], service_id: str) -> str:
    """Returns the URL that these environment variables give a service, or an empty string."""
    suffix = service_id.upper().replace(" ", "_").replace("-", "_")
    return variables.get(f"AWS_ENDPOINT_URL_{suffix}") or variables.get("AWS_ENDPOINT_URL", "")


def _is_same_server(url: str, other: str) -> bool:
    return urlsplit(url).netloc == urlsplit(other).netloc


class _Guard:
    def __init__(self) -> None:
        self._keyspan_url = ""
        #: the environment as the kit has set it, which a test may change. Empty between tests
        self._variables: Mapping[str, str] = {}
        self._stopped: list[str] = []

    @contextlib.contextmanager
    def protect(self, keyspan_url: str) -> Iterator[None]:
        """Applies, in all threads, to the services that `os.environ` now points at Keyspan."""
        self._keyspan_url, self._variables = keyspan_url, dict(os.environ)
        try:
            yield
        finally:
            self._variables = {}

    @contextlib.contextmanager
    def pause(self) -> Iterator[None]:
        variables, self._variables = self._variables, {}
        try:
            yield
        finally:
            self._variables = variables

    def take_failure(self) -> str:
        """Describes the requests that were stopped since the last call, or is empty."""
        stopped, self._stopped = self._stopped, []
        return "\n".join([*dict.fromkeys(stopped), _REMEDY]) if stopped else ""

    def is_set_by_test(self, service_id: str, url: str) -> bool:
        return bool(self._variables) and url == _find_variable(os.environ, service_id)

    def check(self, service_id: str, url: str) -> None:
        wanted = _find_variable(self._variables, service_id)
        if not wanted or not _is_same_server(wanted, self._keyspan_url):
            return
        if _is_same_server(url, self._keyspan_url):
            return
        # the rest of a URL may have a password
        server = urlsplit(url).netloc.rpartition("@")[2]
        text = f"Keyspan stopped a request for {service_id} to {server}, from your AWS settings."
        self._stopped.append(text)
        raise KeyspanError(f"{text}\n{_REMEDY}", "KeyspanAccountBypassed")


GUARD = _Guard()


def watch_new_clients() -> None:
    """Imports only botocore's top module, which is small."""
    with contextlib.suppress(ImportError):
        from botocore import register_initializer

        register_initializer(watch_session)


def watch_session(session: Any) -> None:
    session.register("creating-client-class", functools.partial(_add_base_class, session))


def _add_base_class(session: Any, base_classes: list[type], **event: object) -> None:
    class GuardedClient:
        def __init__(self, *args: object, **kwargs: object) -> None:
            super().__init__(*args, **kwargs)
            if _uses_settings(self, session):
                _guard_requests(self)

    base_classes.insert(0, GuardedClient)


def _uses_settings(client: Any, session: Any) -> bool:
    """Code that names the same endpoint as the settings, such as from a variable, counts too."""
    model, url = client.meta.service_model, client.meta.endpoint_url
    if GUARD.is_set_by_test(model.service_id, url):
        return False
    rules = client._ruleset_resolver
    if rules and rules._builtins["SDK::Endpoint"] is None:
        return True
    default = f"https://{model.endpoint_prefix}.{client.meta.region_name}.amazonaws.com"
    return _is_same_server(url, _read_configured_url(session, model.service_name) or default)


def _read_configured_url(session: Any, service: str) -> str | None:
    # before boto3 1.28, the settings cannot name an endpoint
    provider = getattr(sys.modules["botocore.configprovider"], "ConfiguredEndpointProvider", None)
    if provider is None:
        return None
    url: str | None = provider(session.full_config, session.get_scoped_config(), service).provide()
    return url


def _guard_requests(client: Any) -> None:
    """`_send` comes after the events in which moto and Stubber answer. aiobotocore has it too."""
    endpoint, service_id = client._endpoint, client.meta.service_model.service_id

    def send(request: object) -> object:
        GUARD.check(service_id, endpoint.host)
        return type(endpoint)._send(endpoint, request)

    endpoint._send = send
