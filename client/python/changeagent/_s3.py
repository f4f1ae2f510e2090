"""Decides which reads of a checkpoint are signed for S3, and signs them (AWS Signature Version 4). It sends nothing.

A read is unsigned at first. After a 400, 401 or 403 it is repeated with a signature, but only for a trusted server and
never after a redirect: the URL comes from the cluster, and a signed request reveals the key id and session token."""
from __future__ import annotations

import contextlib
import hashlib
import hmac
import html
import os
import re
import time
import urllib.parse
from typing import Dict, Mapping, NamedTuple, Optional, Tuple

BODY_MAX = 4096

# Matches only plain URLs, in which every URL parser finds the same host.
_URL = re.compile(r"(https?)://([\w.-]+|\[[0-9a-f:.]+\])(?::(\d+))?(?:/[^?#]*)?", re.ASCII | re.IGNORECASE)
_KEYS = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN")


class _Origin(NamedTuple):
    scheme: str
    host: str
    port: int

    def is_aws(self) -> bool:
        return self.scheme == "https" and self.port == 443 and self.host[1:].endswith(".amazonaws.com")


def _origin(url: str) -> Optional[_Origin]:
    match = _URL.fullmatch(url)
    if match is None:
        return None
    scheme = match[1].lower()
    return _Origin(scheme, match[2].lower(), int(match[3] or (443 if scheme == "https" else 80)))


def is_trusted(url: str, environment: Mapping[str, str]) -> bool:
    """True if the URL has the scheme, host and port of AWS_ENDPOINT_URL or AWS_ENDPOINT_URL_S3, or matches
    https://*.amazonaws.com."""
    origin = _origin(url)
    endpoints = [_origin(environment.get(name, "")) for name in ("AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3")]
    return origin is not None and (origin in endpoints or origin.is_aws())


def _read_section(path: str, title: str) -> Dict[str, str]:
    """Reads an AWS configuration file. Returns the settings of the section whose title matches the regular expression
    `title`, with their names in uppercase."""
    settings: Dict[str, str] = {}
    is_inside = False
    # The indentation of the credential_process line. Lines that are indented further continue its command.
    command_indent: Optional[int] = None
    with contextlib.suppress(OSError), open(path, encoding="utf-8-sig", errors="surrogateescape") as file:
        for raw in file:
            line, indent = raw.strip(), len(raw) - len(raw.lstrip())
            if not line or line[0] in "#;":
                continue
            if command_indent is not None and indent > command_indent and line[0] != "[":
                settings["CREDENTIAL_PROCESS"] += " " + line
            else:
                command_indent = None
            is_inside = bool(re.match(r"\[(%s)\]" % title, line)) if line.startswith("[") else is_inside
            match = re.match(r"(\w+)\s*=\s*(.*)", line)
            if is_inside and match:
                name = match[1].upper()
                settings[name] = re.sub(r"\s.*", "", match[2]) if name in _KEYS else match[2]
                command_indent = indent if name == "CREDENTIAL_PROCESS" else command_indent
    return settings


def _find_credentials(environment: Mapping[str, str]) -> Tuple[Tuple[str, ...], str]:
    """Returns the values of _KEYS, and the profile's credential_process command. The command is empty if a key id was
    found."""
    profile = re.escape(environment.get("AWS_PROFILE") or "default")
    path = environment.get("AWS_SHARED_CREDENTIALS_FILE") or os.path.expanduser("~/.aws/credentials")
    source = environment if environment.get("AWS_ACCESS_KEY_ID") else _read_section(path, profile)
    keys = tuple(source.get(name, "") for name in _KEYS)
    if keys[0]:
        return keys, ""
    path = environment.get("AWS_CONFIG_FILE") or os.path.expanduser("~/.aws/config")
    title = "profile [ \"']*%s[ \"']*" % profile + ("|default" if profile == "default" else "")
    return keys, source.get("CREDENTIAL_PROCESS", "") or _read_section(path, title).get("CREDENTIAL_PROCESS", "")


def _region_in_host(url: str) -> str:
    """Returns the region in an AWS host name, or an empty string. The region is the last label before the domain, as in
    s3.eu-north-1 and s3-eu-west-1."""
    origin = _origin(url)
    label = re.sub("^s3-", "", origin.host.split(".")[-3]) if origin is not None and origin.is_aws() else ""
    return label if label.count("-") > 1 else ""


def _encode_url(url: str) -> str:
    """Percent-encodes the path as S3 does when it computes the signature."""
    parts = urllib.parse.urlsplit(url)
    return parts._replace(path=urllib.parse.quote(urllib.parse.unquote_to_bytes(parts.path))).geturl()


def _element(body: bytes, name: str, size_max: int) -> str:
    match = re.search("<%s>([^<]*)" % name, body.decode("latin-1"))
    return re.sub("[^ -~]", " ", html.unescape(match[1]))[:size_max] if match else ""


def describe(status: int, body: bytes, advice: str) -> str:
    """Formats an S3 error reply. Only Code and Message are shown. The rest of the body can repeat the request,
    including its session token."""
    code, message = _element(body, "Code", 63), _element(body, "Message", 199)
    error = " (%s%s)" % (code, message and ": " + message) if code else ""
    return "the server replied with status %d%s%s" % (status, error, advice and "; " + advice)


class Read:
    """The state of one read, which determines the URL and the signature of its next request."""

    def __init__(self, url: str, environment: Mapping[str, str]) -> None:
        self.url = url
        self.region = ""  # the region to sign for; empty if the request is not signed
        self.advice = ""  # after a denial, explains why the read cannot be retried with a signature
        # If not empty, a credential_process command. The caller must run it, and pass the result to set_keys() before
        # the next request.
        self.command = ""
        self._environment, self._is_region_corrected = environment, False
        self._key_id = self._secret = self._token = ""

    def _why_not_signed(self) -> str:
        if not self.command and not (self._key_id and self._secret):
            return ("a private bucket needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the environment, "
                    "or a profile with keys in ~/.aws/credentials or credential_process")
        if not all(re.fullmatch("[ -~]{0,8192}", value) for value in (self._key_id, self._token)):
            return "AWS_ACCESS_KEY_ID and AWS_SESSION_TOKEN must each be one line of at most 8192 ASCII characters"
        if not is_trusted(self.url, self._environment):
            return "the request was not signed, because AWS_ENDPOINT_URL does not name this server"
        return ""

    def _correct_region(self, body: bytes) -> bool:
        region = _element(body, "Region", 63)
        if self._is_region_corrected or region == self.region or not re.fullmatch(r"[\w-]+", region):
            return False
        self.region, self._is_region_corrected = region, True
        return True

    def retry(self, status: int, body: bytes, was_redirected: bool) -> bool:
        """Handles an error reply. Returns True if the caller should send the request again."""
        is_denied = status in (400, 401, 403)  # some stores report a missing signature with 400
        if was_redirected:
            self.advice = "requests are not signed after a redirect" if is_denied else ""
            return False
        if self.region:
            return status == 400 and self._correct_region(body)
        if not is_denied:
            return False
        (self._key_id, self._secret, self._token), self.command = _find_credentials(self._environment)
        self.advice = self._why_not_signed()
        if self.advice:
            return False
        self.url = _encode_url(self.url)
        self.region = (_region_in_host(self.url) or self._environment.get("AWS_REGION")
                       or self._environment.get("AWS_DEFAULT_REGION") or "us-east-1")
        if not re.fullmatch(r"[\w.-]+", self.region, re.ASCII):
            self.region = ""
            self.advice = "AWS_REGION or AWS_DEFAULT_REGION must be the name of a region, without whitespace"
        return not self.advice

    def set_keys(self, keys: Tuple[str, ...]) -> None:
        self._key_id, self._secret, self._token = keys
        self.command = ""

    def headers(self, now_s: float) -> Dict[str, str]:
        """Returns the headers that sign the request, or an empty dictionary for an unsigned request."""
        if not self.region:
            return {}
        parts, date = urllib.parse.urlsplit(self.url), time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(now_s))
        headers = {"host": parts.netloc, "x-amz-content-sha256": "UNSIGNED-PAYLOAD", "x-amz-date": date}  # sorted
        if self._token:
            headers["x-amz-security-token"] = self._token
        names, scope = ";".join(headers), "%s/%s/s3/aws4_request" % (date[:8], self.region)
        lines = ["%s:%s" % header for header in headers.items()]
        request = "\n".join(["GET", parts.path or "/", "", *lines, "", names, "UNSIGNED-PAYLOAD"])
        text = "\n".join(["AWS4-HMAC-SHA256", date, scope, hashlib.sha256(request.encode()).hexdigest()])
        key = ("AWS4" + self._secret).encode(errors="surrogateescape")
        for part in (*scope.split("/"), text):
            key = hmac.digest(key, part.encode(), "sha256")
        return dict(headers, authorization="AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%s" % (
            self._key_id, scope, names, key.hex()))
