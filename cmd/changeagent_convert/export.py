"""Reads an export from a file, standard input or a URL, and decodes its text."""
import codecs
import json
import os

from .scanner import Invalid, Scanner, Unusable

EXPORT_BYTES_MAX = 2 << 30


def check_size(size: int) -> None:
    if size > EXPORT_BYTES_MAX:
        raise Unusable("the export has more than 2 GiB; export and convert it in parts")


def read_url(url: str) -> bytearray:
    """Fetches all changes from a server of the earlier Go implementation of changeagent, page by page."""
    import http.client  # imported late, because loading these modules takes longer than converting a small file
    import urllib.request
    since, data = 0, bytearray()
    while True:
        request = "%s/changes?since=%d&limit=1000" % (url.rstrip("/"), since)
        try:
            with urllib.request.urlopen(request, timeout=60) as reply:
                page = reply.read()
        except (OSError, ValueError, http.client.HTTPException) as error:
            raise Unusable("GET %s failed (%s); check the URL, and try again" % (request, error)) from error
        data += page + b"\n"
        check_size(len(data))
        try:
            last = max((row.get("_id", int) for row in Scanner(page.decode()).rows("changes") if row.number), default=0)
        except (Unusable, Invalid, UnicodeDecodeError):
            return data  # the conversion parses this page again, and reports the error with its line number
        if last <= since:
            return data
        since = last


def read_file(path: str) -> bytearray:
    data = bytearray()
    with open(0 if path == "-" else path, "rb") as file:
        check_size(os.fstat(file.fileno()).st_size)
        while block := file.read(1 << 20):
            data += block
            check_size(len(data))
    return data


def decode(data: bytearray, has_raw_bytes: bool) -> tuple[str, str]:
    """Returns the text and its encoding. If `has_raw_bytes` is true, invalid bytes are preserved. Kafka exports need
    this, because kcat writes the raw bytes of keys and values into JSON strings."""
    if data.startswith((b"\x1f\x8b", b"PK\3\4", b"\x28\xb5\x2f\xfd", b"\xfd7zXZ", b"BZh")):
        raise Unusable("the export is compressed; decompress it first")
    encoding = json.detect_encoding(bytes(data[:4])).removesuffix("-sig")
    try:
        return codecs.decode(data, encoding, "surrogateescape" if has_raw_bytes else "strict"), encoding
    except UnicodeDecodeError as error:
        line = codecs.decode(data[:error.start], encoding, "replace").count("\n") + 1
        raise Unusable("line %d is not valid %s; export again, or convert the file with `iconv -f ENCODING -t UTF-8`"
                       % (line, encoding.upper())) from error
