"""aiosmtpd on three ports: plain text, STARTTLS and implicit TLS. Each mail becomes a line of JSON in `mails`."""

import asyncio
import email
import email.policy
import json
import ssl
import sys

from aiosmtpd.smtp import SMTP, AuthResult

USER, PASSWORD, *PORTS = sys.argv[1:]


class Handler:
    async def handle_RCPT(self, server, session, envelope, address, options):
        if address.startswith("nobody@"):
            return "550 5.1.1 no such user"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server, session, envelope):
        mail = email.message_from_bytes(envelope.content, policy=email.policy.default)
        kept = {
            "recipients": envelope.rcpt_tos,
            "isAuthenticated": bool(session.authenticated),
            "headers": {name: str(value).strip() for name, value in mail.items()},
            "text": mail.get_content().replace("\r\n", "\n"),
        }
        with open("mails", "a") as mails:
            mails.write(json.dumps(kept) + "\n")
        return "250 OK"


def authenticate(server, session, envelope, mechanism, given):
    return AuthResult(success=(given.login.decode(), given.password.decode()) == (USER, PASSWORD), handled=False)


def session(**options):
    return lambda: SMTP(Handler(), hostname="localhost", authenticator=authenticate, **options)


async def main():
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain("server.pem")
    listen = asyncio.get_running_loop().create_server
    plain, starttls, implicit = map(int, PORTS)
    await listen(session(), "127.0.0.1", plain)
    await listen(session(tls_context=tls, require_starttls=True, auth_required=True), "127.0.0.1", starttls)
    await listen(session(auth_require_tls=False), "127.0.0.1", implicit, ssl=tls)
    open("mails", "w").close()
    await asyncio.Event().wait()


asyncio.run(main())
