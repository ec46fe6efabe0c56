// In Node.js 20, a TLS context with any CA first parses all public roots, which takes 30 ms. A
// local command trusts only the home's CA, so it verifies the usual certificate itself.
import { X509Certificate } from 'node:crypto';
import type { ClientRequest } from 'node:http';
import type { TLSSocket } from 'node:tls';
import { tryOr } from '../core/fallback.js';
import { checkHsmIdentity } from './server-identity.js';

/** id-kp-serverAuth */
const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';

/** The server's certificate is not the usual one, so OpenSSL has to judge it. */
export class UnusualCertificate extends Error {}

/**
 * Ends the connection with UnusualCertificate unless `ca` has directly issued the cluster's
 * certificate. Like Node's own check, this happens before any of the request is sent.
 */
export function requireUsualCertificate(
  request: ClientRequest,
  { ca, hsmName }: { readonly ca: string; readonly hsmName: string | undefined },
): void {
  const isUsual = (socket: TLSSocket): boolean => {
    const peer = socket.getPeerCertificate();
    if (checkHsmIdentity(peer, hsmName)) return false;
    return isServerOf(new X509Certificate(ca), new X509Certificate(peer.raw), Date.now());
  };
  request.once('socket', (socket: TLSSocket) => {
    socket.once('secureConnect', () => {
      if (!tryOr(() => isUsual(socket), false)) socket.destroy(new UnusualCertificate());
    });
  });
}

/** @param now real time, in milliseconds */
function isServerOf(root: X509Certificate, server: X509Certificate, now: number): boolean {
  const isValid = (certificate: X509Certificate): boolean =>
    certificate.checkIssued(root) &&
    Date.parse(certificate.validFrom) <= now &&
    now < Date.parse(certificate.validTo);
  // in Node, `keyUsage` holds the extended key usages; it is undefined if there are none
  const usages: readonly string[] | undefined = server.keyUsage;
  return (
    root.ca &&
    isValid(root) &&
    isValid(server) &&
    server.verify(root.publicKey) &&
    (usages === undefined || usages.includes(SERVER_AUTH))
  );
}
