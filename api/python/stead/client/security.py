"""TLS with the cluster's certificates, which name the role of a process and not its address."""
from __future__ import annotations

import logging
import os
import ssl
from typing import Any, Callable

logger = logging.getLogger("stead.client")

ROLES = ("member", "proxy", "node", "operator", "reader", "client")


class Security:
    """The program's certificate, and the cluster's CA. Their files can be replaced: refresh loads them again."""

    def __init__(self, ca: str, cert: str | None, key: str | None, settings: Callable[[], dict[str, Any]] = dict) -> None:
        """settings returns those of the service whose nodes the program connects to."""
        self.files = ca, cert, key
        self.members, self.nodes = context_for("member", settings), context_for("node", settings)
        self._stamps = self._stat()
        self._load()

    def refresh(self) -> None:
        """Loads the files if they have changed. New connections then use them."""
        try:
            stamps = self._stat()
            if stamps == self._stamps:
                return
            self._load()
        except OSError as error:
            logger.warning("the new TLS files are invalid; the previous ones stay in use: %s", error)
            return
        self._stamps = stamps
        logger.info("using the new TLS files")

    def _stat(self) -> list[tuple[int, int]]:
        return [(status.st_mtime_ns, status.st_ino) for status in (os.stat(file) for file in self.files if file)]

    def _load(self) -> None:
        for context in (ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), self.members, self.nodes):  # the first one is for errors in the files
            ca, cert, key = self.files
            context.load_verify_locations(ca)
            if cert:
                context.load_cert_chain(cert, key)


def context_for(role: str, settings: Callable[[], dict[str, Any]]) -> ssl.SSLContext:
    """Returns a context for connections to processes of a role."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.check_hostname = False  # addresses change: the identity is in the certificate's subject

    def check(certificate: Any) -> None:
        check_role(certificate, role)
        if role == "node":
            check_service(certificate, settings())

    class Socket(ssl.SSLSocket):
        def do_handshake(self, *arguments: Any) -> None:
            super().do_handshake(*arguments)
            check(self.getpeercert())

    class Object(ssl.SSLObject):  # for asyncio
        def do_handshake(self) -> None:
            super().do_handshake()
            check(self.getpeercert())

    context.sslsocket_class, context.sslobject_class = Socket, Object
    return context


def check_role(certificate: Any, expected: str) -> None:
    """Raises an error if a certificate, which the cluster's CA has signed, is for another role."""
    subject = [field for fields in certificate["subject"] for field in fields]
    roles = [role for role in ROLES for name, value in subject if name == "organizationName" and value == f"stead-{role}"]
    if roles != [expected]:
        found = " and ".join(roles) or "no role"
        raise ssl.SSLCertVerificationError(ssl.SSL_ERROR_SSL, f"the certificate is for {found}, not for a {expected}")


def check_service(certificate: Any, settings: dict[str, Any]) -> None:
    """Raises an error unless the certificate of a node holds for a service. One that names no service holds for the first."""
    subject = [field for fields in certificate["subject"] for field in fields]
    units = [value for name, value in subject if name == "organizationalUnitName" and value.startswith("stead-service-")]
    service = settings.get("service")
    holds = units == [f"stead-service-{service}"] if units else not settings.get("added")
    if not holds:
        raise ssl.SSLCertVerificationError(ssl.SSL_ERROR_SSL, f"the certificate of the node is not for the service {service}")
