"""Lints certificates with pkilint's two RFC 5280 commands, in one process, as it loads slowly.

Reads {kind: [certificate file, issuer file]} as JSON, and prints {kind: [finding]}.
"""

import contextlib
import io
import json
import sys

from pkilint.bin import lint_pkix_cert, lint_pkix_signer_signee_cert_chain


def lint(command, *files):
    with contextlib.redirect_stdout(io.StringIO()) as output:
        command.main(["lint", "--severity", "NOTICE", "--format", "JSON", *files])
    return [
        f"{finding['code']}: {finding['message']}"
        for result in json.loads(output.getvalue())["results"]
        for finding in result["finding_descriptions"]
    ]


def list_findings(certificate, issuer):
    alone = lint(lint_pkix_cert, certificate)
    in_chain = lint(lint_pkix_signer_signee_cert_chain, issuer, certificate)
    return sorted(set(alone + in_chain))


print(json.dumps({kind: list_findings(*files) for kind, files in json.load(sys.stdin).items()}))
