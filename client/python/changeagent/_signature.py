"""Verifies Ed25519 signatures with libsodium, which pyzmq has loaded for CURVE."""
from __future__ import annotations

import contextlib
import ctypes
import ctypes.util
import functools
import sys
from typing import Any, Iterator, Optional

from .errors import UsageError


def _libraries() -> Iterator[Optional[str]]:
    """Yields the libraries in which to look for libsodium's symbols. The extension modules of pyzmq come first, because
    pyzmq's wheels bundle their own libsodium."""
    modules = [module for name, module in list(sys.modules.items()) if name.startswith("zmq.backend.")]
    yield from (path for module in modules if (path := getattr(module, "__file__", None)) and path.endswith(".so"))
    yield ctypes.util.find_library("sodium")


@functools.lru_cache(maxsize=1)
def _verify_function() -> Any:
    for path in _libraries():
        with contextlib.suppress(OSError, AttributeError):
            function = ctypes.CDLL(path).crypto_sign_verify_detached
            function.argtypes = (ctypes.c_char_p, ctypes.c_char_p, ctypes.c_ulonglong, ctypes.c_char_p)
            return function
    raise UsageError("key_file: the certificate cannot be verified without libsodium; install its package")


def is_signed(key: bytes, message: bytes, signature: bytes) -> bool:
    return len(key) == 32 and len(signature) == 64 and _verify_function()(signature, message, len(message), key) == 0
