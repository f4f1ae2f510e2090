"""Verifies Ed25519 signatures (RFC 8032), which the standard library cannot do. It handles no secret."""
from __future__ import annotations

import hashlib
from typing import Optional, Tuple

Point = Tuple[int, int, int]  # x / z and y / z
PRIME = 2**255 - 19
ORDER = 2**252 + 27742317777372353535851937790883648493
D = -121665 * pow(121666, PRIME - 2, PRIME) % PRIME


def _add(first: Point, second: Point) -> Point:
    (x1, y1, z1), (x2, y2, z2) = first, second
    z, xx, yy = z1 * z2 % PRIME, x1 * x2 % PRIME, y1 * y2 % PRIME
    skew = D * xx * yy % PRIME
    below, above = (z * z - skew) % PRIME, (z * z + skew) % PRIME
    return z * below * (x1 * y2 + x2 * y1) % PRIME, z * above * (yy + xx) % PRIME, below * above % PRIME


def _multiply(factor: int, point: Point) -> Point:
    total = (0, 1, 1)
    for bit in bin(factor)[2:]:
        total = _add(total, total)
        if bit == "1":
            total = _add(total, point)
    return total


def _decode(data: bytes) -> Optional[Point]:
    is_odd, y = divmod(int.from_bytes(data, "little"), 2**255)
    square = (y * y - 1) * pow(D * y * y + 1, PRIME - 2, PRIME) % PRIME
    x = pow(square, (PRIME + 3) // 8, PRIME)
    if x * x % PRIME != square:
        x = x * pow(2, (PRIME - 1) // 4, PRIME) % PRIME
    if y >= PRIME or x == 0 or x * x % PRIME != square:
        return None
    return (x if x % 2 == is_odd else PRIME - x), y, 1


def is_signed(key: bytes, message: bytes, signature: bytes) -> bool:
    base, signer, nonce = _decode(b"\x58" + b"\x66" * 31), _decode(key), _decode(signature[:32])
    scalar = int.from_bytes(signature[32:], "little")
    if len(key) != 32 or len(signature) != 64 or scalar >= ORDER or not (base and signer and nonce):
        return False
    digest = int.from_bytes(hashlib.sha512(signature[:32] + key + message).digest(), "little")
    (x1, y1, z1), (x2, y2, z2) = _multiply(scalar, base), _add(nonce, _multiply(digest % ORDER, signer))
    return (x1 * z2 - x2 * z1) % PRIME == 0 and (y1 * z2 - y2 * z1) % PRIME == 0
