"""Decompresses the changes of a watch page, in the formats that the standard library supports. Pure."""
from __future__ import annotations

import importlib
import zlib
from typing import Any, Callable, Dict

DECODED_MAX = 6 << 20
WINDOW_LOG_MAX = 23  # the smallest window of zstd that holds DECODED_MAX


def _find_decompressors() -> Dict[str, Callable[[], Any]]:
    try:
        zstd = importlib.import_module("compression.zstd")  # Python 3.14 and later
        options = {zstd.DecompressionParameter.window_log_max: WINDOW_LOG_MAX}
    except (ImportError, AttributeError):
        return {"deflate": zlib.decompressobj}
    return {"zstd": lambda: zstd.ZstdDecompressor(options=options), "deflate": zlib.decompressobj}


_DECOMPRESSORS = _find_decompressors()
ENCODINGS = list(_DECOMPRESSORS)  # the supported encodings, in order of preference


def decompress(encoding: str, encoded: bytes, size: int) -> bytes:
    """Returns the decompressed bytes, or raises an exception if their length is not `size`. It never decompresses more
    than `size` + 1 bytes."""
    if not 0 < size <= DECODED_MAX:
        raise ValueError("%d bytes; the limit is %d" % (size, DECODED_MAX))
    decompressor = _DECOMPRESSORS[encoding]()
    decoded: bytes = decompressor.decompress(encoded, size + 1)
    if len(decoded) != size or not decompressor.eof:
        raise ValueError("the data does not have the size that was announced")
    return decoded
