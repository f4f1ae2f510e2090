"""Validates the options of Client and AsyncClient: endpoints, timeouts and keys."""
from __future__ import annotations

import os
import re
from typing import Any, List, NamedTuple, Optional, Sequence

from ._calls import check_seconds
from ._credentials import CredentialsFile, Keys, default_key_file
from ._nodes import NODES_MAX, complete_endpoint, is_endpoint
from .errors import UsageError

Z85 = re.compile(r"[0-9a-zA-Z.\-:+=^!/*?&<>()\[\]{}@%$#]{40}")


class Access(NamedTuple):
    """How a client authenticates."""

    keys: Optional[Keys] = None
    certificate: str = ""
    path: Optional[CredentialsFile] = None


def _split(text: Any) -> List[Any]:
    return text.replace(",", " ").split() if isinstance(text, str) else []


def find_endpoints(given: Sequence[Any], access: Access) -> List[str]:
    """Validates and returns the endpoints. If `given` is empty, it uses CHANGEAGENT_ENDPOINTS, as the command line
    does. An empty result stands for the node on this machine."""
    source, found = "endpoints", [part for text in given for part in (not is_endpoint(text) and _split(text) or [text])]
    if not found:
        source = "CHANGEAGENT_ENDPOINTS"
        found = _split(os.environ.get(source))
    if len(found) > NODES_MAX:
        raise UsageError("%s: %d were given; the limit is %d" % (source, len(found), NODES_MAX), "E_LIMIT")
    for endpoint in found:
        if not is_endpoint(complete_endpoint(endpoint, False)):
            raise UsageError("%s: %r is not an endpoint; write HOST:PORT" % (source, endpoint))
    return [complete_endpoint(endpoint, access.keys is not None) for endpoint in found]


def find_access(server_key: Optional[str], public_key: Optional[str], secret_key: Optional[str],
                credentials: Any, key_file: Any = None) -> Access:
    """Validates and loads the client's keys or credentials. Without keys or credentials, uses the file in
    CHANGEAGENT_CREDENTIALS, as the command line does."""
    keys = {"server_key": server_key, "public_key": public_key, "secret_key": secret_key}
    missing = [name for name, key in keys.items() if key is None]
    is_default = credentials is None
    if is_default and len(missing) == 3:
        credentials = os.environ.get("CHANGEAGENT_CREDENTIALS") or None
    if credentials is not None:
        if len(missing) < 3:
            raise UsageError("credentials: the file contains the keys, so do not pass keys as well")
        file = CredentialsFile(credentials, default_key_file(credentials, is_default) if key_file is None else key_file)
        found = file.read()
        return Access(found.keys, found.certificate, file)
    if key_file is not None:
        raise UsageError("key_file: can be used only with credentials")
    if len(missing) == 3:
        return Access()
    if missing:
        raise UsageError("%s: all three keys are needed, or none" % missing[0])
    for name, key in keys.items():
        if not isinstance(key, str) or not Z85.fullmatch(key.strip()):
            raise UsageError("%s: a key must have 40 characters of Z85" % name)
    server, public, secret = ((key or "").strip().encode() for key in keys.values())
    return Access(Keys((server,), public, secret))


def find_timeout(timeout: Optional[float]) -> Optional[int]:
    return None if timeout is None else check_seconds("timeout", timeout, 86400)


def find_max_lag(max_lag: Optional[float]) -> int:
    return 0 if max_lag is None else check_seconds("max_lag", max_lag, 3600)
