import { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';
import type { ClientChain } from '../cluster/trust/client-chain.js';
import { LIMITS } from '../core/limits.js';

const chains = new WeakMap<Socket, ClientChain>();

/** Reads a client's certificates after the handshake. */
export function rememberChain(socket: TLSSocket): ClientChain | undefined {
  const chain: X509Certificate[] = [];
  // an empty object if the client has no certificate, and null if the socket is closed
  let next: Partial<DetailedPeerCertificate> | null | undefined = socket.getPeerCertificate(true);
  while (next?.raw && chain.length < LIMITS.mtls_chain_certificates_max) {
    chain.push(new X509Certificate(next.raw));
    next = next.issuerCertificate === next ? undefined : next.issuerCertificate;
  }
  if (chain.length > 0) chains.set(socket, chain);
  return chains.get(socket);
}

/** The certificates that a connection's client presented, if any. */
export const getChain = (socket: Socket): ClientChain | undefined => chains.get(socket);

export const describeExpiry = (notAfterMs: number): string =>
  `The client certificate expired at ${new Date(notAfterMs).toISOString()}.`;

/**
 * Says why neither the client CA nor a trust anchor vouches for a certificate.
 * @param now real time, in milliseconds
 */
export function explainDistrust({ validFrom, validTo }: X509Certificate, now: number): string {
  if (now > Date.parse(validTo)) return describeExpiry(Date.parse(validTo));
  if (now < Date.parse(validFrom)) {
    return `The client certificate is not valid before ${new Date(validFrom).toISOString()}.`;
  }
  return (
    'The client certificate is unknown: it is neither from keyspan cert issue on this ' +
    "installation, nor from one of the cluster's trust anchors."
  );
}

/** id-kp-clientAuth */
const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';

/**
 * Whether `certificate` is a currently valid client certificate issued directly by `ca`. OpenSSL
 * could check this too, but Node would first load the public root certificates, which takes 30 ms.
 * @param now real time, in milliseconds
 */
export function isValidClientCertificate(
  ca: X509Certificate,
  certificate: X509Certificate,
  now: number,
): boolean {
  const { validFrom, validTo, keyUsage } = certificate;
  return (
    certificate.checkIssued(ca) &&
    certificate.verify(ca.publicKey) &&
    Date.parse(validFrom) <= now &&
    now <= Date.parse(validTo) &&
    // in Node, `keyUsage` holds the extended key usages; it is undefined if there are none
    String(keyUsage).split(',').includes(CLIENT_AUTH)
  );
}
