"""Signs tokens as an identity provider does, and publishes its keys in a file."""
import base64
import hmac
import json
import os
import subprocess
import time

from kit.commands import execute
from kit.files import write_file
from kit.harness import tool

ISSUER, AUDIENCE = "https://app.test", "changeagent"
KEY_OPTIONS = {"RS256": ["RSA"], "PS256": ["RSA"], "ES256": ["EC", "-pkeyopt", "ec_paramgen_curve:P-256"],
               "EdDSA": ["ED25519"]}


def encode(data):
    data = data if isinstance(data, bytes) else json.dumps(data).encode()
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def bearer(token):
    return {"Authorization": "Bearer " + token}


def openssl(*words):
    return subprocess.run(["openssl", *words], check=True, capture_output=True).stdout


class Key:
    """A signing key. HS256 signs in this process, and the others with openssl."""

    def __init__(self, sandbox, algorithm="HS256"):
        self.algorithm, self.id, self.secret = algorithm, os.urandom(4).hex(), os.urandom(32)
        self.path = os.path.join(sandbox.dir, self.id + ".pem")
        self.jwk = {"kid": self.id, "kty": "oct", "k": encode(self.secret)}
        if algorithm != "HS256":
            openssl("genpkey", "-out", self.path, "-algorithm", *KEY_OPTIONS[algorithm])
            self.jwk = {"kid": self.id, **self.public_members()}

    def public_members(self):
        der = openssl("pkey", "-in", self.path, "-pubout", "-outform", "DER")
        if self.algorithm == "EdDSA":
            return {"kty": "OKP", "crv": "Ed25519", "x": encode(der[-32:])}
        if self.algorithm == "ES256":
            return {"kty": "EC", "crv": "P-256", "x": encode(der[-64:-32]), "y": encode(der[-32:])}
        return {"kty": "RSA", "n": encode(der[-261:-5]), "e": encode(der[-3:])}

    def signature(self, text):
        if self.algorithm == "HS256":
            return hmac.digest(self.secret, text.encode(), "sha256")
        path = write_file(self.path + ".text", text)
        if self.algorithm == "EdDSA":
            return openssl("pkeyutl", "-sign", "-rawin", "-inkey", self.path, "-in", path)
        padding = ["-sigopt", "rsa_padding_mode:pss", "-sigopt", "rsa_pss_saltlen:32"] * (self.algorithm == "PS256")
        der = openssl("dgst", "-sha256", "-sign", self.path, *padding, path)
        if self.algorithm != "ES256":
            return der
        return b"".join(number[-32:].rjust(32, b"\0") for number in (der[4:4 + der[3]], der[6 + der[3]:]))

    def token(self, seconds=300, header=None, **claims):
        """A token that expires after `seconds`. A claim or a header whose value is None is left out."""
        parts = ({"alg": self.algorithm, "kid": self.id, **(header or {})},
                 {"iss": ISSUER, "aud": AUDIENCE, "exp": int(time.time() + seconds), **claims})
        text = ".".join(encode({name: value for name, value in part.items() if value is not None}) for part in parts)
        return text + "." + encode(self.signature(text))


class Issuer:
    """For example: token_flags(sandbox, issuer.line("app/{tenant}", "--read", "shop/{tenant}/*")), and then
    issuer.headers(10, tenant="acme") for each request."""

    def __init__(self, sandbox, algorithm="HS256", name="jwks.json"):
        self.key, self.path = Key(sandbox, algorithm), os.path.join(sandbox.dir, name)
        self.publish(self.key)

    def publish(self, *keys):
        os.replace(write_file(self.path + ".new", json.dumps({"keys": [key.jwk for key in keys]})), self.path)

    def line(self, name, *flags, jwks=None):
        """A line for the token file; the flags are those of --new-token."""
        done = execute(os.path.join(tool.BIN, "changeagent-gateway"), "--new-token", name, *flags, "--jwks",
                       jwks or self.path, "--claim", "iss=" + ISSUER, "--claim", "aud=" + AUDIENCE, code=0)
        return done.stdout.strip().removeprefix("line for the file: ")

    def token(self, seconds=300, **claims):
        return self.key.token(seconds, **claims)

    def headers(self, seconds=300, **claims):
        return bearer(self.token(seconds, **claims))
