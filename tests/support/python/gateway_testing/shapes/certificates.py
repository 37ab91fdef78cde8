"""Makes thousands of self-signed P-256 certificates in a second. Their keys are small numbers, and protect nothing."""

import base64
import hashlib
import zlib
from collections.abc import Sequence
from dataclasses import dataclass

Point = tuple[int, int]

PRIME = 2**256 - 2**224 + 2**192 + 2**96 - 1
ORDER = 0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551
GENERATOR = (
    0x6B17D1F2E12C4247F8BCE6E563A440F277037D812DEB33A0F4A13945D898C296,
    0x4FE342E2FE1A7F9B8EE7EB4A7C0F9E162BCE33576B315ECECBB6406837BF51F5,
)

# Object identifiers, in DER.
EC_PUBLIC_KEY = bytes.fromhex("06072a8648ce3d0201")
P256 = bytes.fromhex("06082a8648ce3d030107")
ECDSA_WITH_SHA256 = bytes.fromhex("06082a8648ce3d040302")
COMMON_NAME = bytes.fromhex("0603550403")
ALTERNATIVE_NAMES = bytes.fromhex("0603551d11")
BASIC_CONSTRAINTS = bytes.fromhex("0603551d13")

# Tags of DER. The last four depend on their context.
BOOLEAN = 0x01
INTEGER = 0x02
BIT_STRING = 0x03
OCTET_STRING = 0x04
UTF8_STRING = 0x0C
UTC_TIME = 0x17
SEQUENCE = 0x30
SET = 0x31
DNS_NAME = 0x82
VERSION = 0xA0
PUBLIC_KEY = 0xA1
EXTENSIONS = 0xA3


@dataclass(frozen=True)
class Identity:
    """A certificate and its key, in PEM."""

    certificate: str
    key: str


def _add(first: Point, second: Point) -> Point:
    if first == second:
        slope = (3 * first[0] ** 2 - 3) * pow(2 * first[1], -1, PRIME)
    else:
        slope = (second[1] - first[1]) * pow(second[0] - first[0], -1, PRIME)
    x = (slope**2 - first[0] - second[0]) % PRIME
    return x, (slope * (first[0] - x) - first[1]) % PRIME


def _public_key(private: int) -> bytes:
    point = GENERATOR
    for bit in f"{private:b}"[1:]:
        point = _add(point, point)
        if bit == "1":
            point = _add(point, GENERATOR)
    return _der(BIT_STRING, b"\0\4", point[0].to_bytes(32, "big"), point[1].to_bytes(32, "big"))


def _der(tag: int, *parts: bytes) -> bytes:
    content = b"".join(parts)
    if len(content) < 0x80:
        return bytes([tag, len(content)]) + content
    length = len(content).to_bytes((len(content).bit_length() + 7) // 8, "big")
    return bytes([tag, 0x80 + len(length)]) + length + content


def _integer(value: int) -> bytes:
    return _der(INTEGER, value.to_bytes(value.bit_length() // 8 + 1, "big"))


def _signature(signed: bytes, private: int) -> bytes:
    """ECDSA with the nonce 1."""
    digest = int.from_bytes(hashlib.sha256(signed).digest(), "big")
    pair = _der(SEQUENCE, _integer(GENERATOR[0]), _integer((digest + GENERATOR[0] * private) % ORDER))
    return _der(BIT_STRING, b"\0", pair)


def _pem(label: str, content: bytes) -> str:
    encoded = base64.b64encode(content).decode()
    lines = [encoded[start : start + 64] for start in range(0, len(encoded), 64)]
    return "\n".join([f"-----BEGIN {label}-----", *lines, f"-----END {label}-----\n"])


def issue(hostnames: Sequence[str], version: int, *, is_ca: bool = False) -> Identity:
    """The same arguments give the same certificate. Its serial number is `version` + 1."""
    private = 2 + zlib.crc32(f"{hostnames[0]} {version}".encode()) % 2**16
    public = _public_key(private)
    key_type = _der(SEQUENCE, EC_PUBLIC_KEY, P256)
    algorithm = _der(SEQUENCE, ECDSA_WITH_SHA256)

    subject = _der(SEQUENCE, _der(SET, _der(SEQUENCE, COMMON_NAME, _der(UTF8_STRING, hostnames[0].encode()))))
    validity = _der(SEQUENCE, _der(UTC_TIME, b"200101000000Z"), _der(UTC_TIME, b"491231000000Z"))
    names = _der(SEQUENCE, *(_der(DNS_NAME, hostname.encode()) for hostname in hostnames))
    extensions = [_der(SEQUENCE, ALTERNATIVE_NAMES, _der(OCTET_STRING, names))]
    if is_ca:
        constraints = _der(SEQUENCE, _der(BOOLEAN, b"\xff"))
        extensions.append(_der(SEQUENCE, BASIC_CONSTRAINTS, _der(OCTET_STRING, constraints)))
    signed = _der(
        SEQUENCE,
        _der(VERSION, _integer(2)),
        _integer(version + 1),
        algorithm,
        subject,
        validity,
        subject,
        _der(SEQUENCE, key_type, public),
        _der(EXTENSIONS, _der(SEQUENCE, *extensions)),
    )
    certificate = _der(SEQUENCE, signed, algorithm, _signature(signed, private))

    pair = _der(SEQUENCE, _integer(1), _der(OCTET_STRING, private.to_bytes(32, "big")), _der(PUBLIC_KEY, public))
    key = _der(SEQUENCE, _integer(0), key_type, _der(OCTET_STRING, pair))
    return Identity(_pem("CERTIFICATE", certificate), _pem("PRIVATE KEY", key))
