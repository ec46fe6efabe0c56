// OpenSSL says only "unsuitable certificate purpose", and names no certificate and no extension.
import { X509Certificate } from 'node:crypto';
import type { ClientRequest } from 'node:http';
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';
import { CHAIN_REMEDIES, listChainFaults } from '../../core/cryptography/server-chain.js';

/** Node's codes for a fault in an extension. It has none for an unhandled critical extension. */
const EXTENSION_CODES: ReadonlySet<unknown> = new Set([
  'INVALID_PURPOSE',
  'INVALID_CA',
  'UNSPECIFIED',
]);

export const isRefusedChain = (error: unknown): boolean =>
  EXTENSION_CODES.has((error as NodeJS.ErrnoException | undefined)?.code);

/** Keeps the certificates of one handshake, because Node drops them when it refuses them. */
export class PeerChain {
  #peer: DetailedPeerCertificate | undefined;

  watch(request: ClientRequest): void {
    request.once('socket', (socket) => {
      socket.prependOnceListener('secure', () => {
        this.#peer = (socket as TLSSocket).getPeerCertificate(true);
      });
    });
  }

  /** Adds the faulty extensions and their remedies to an error that they have caused. */
  explain(error: NodeJS.ErrnoException): Error {
    const faults = isRefusedChain(error) ? listChainFaults(this.#list()) : [];
    const [first] = faults;
    if (!first) return error;
    // a new certificate of a CA is of no use if the cluster's own is refused too
    const messages = [...faults.map(({ text }) => text), CHAIN_REMEDIES[first.role]];
    const message = `${error.message}. ${messages.join(' ')}`;
    return Object.assign(new Error(message, { cause: error }), { code: error.code });
  }

  #list(): X509Certificate[] {
    const chain: DetailedPeerCertificate[] = [];
    // a root is its own issuer
    for (let at = this.#peer; at?.raw && !chain.includes(at); at = at.issuerCertificate)
      chain.push(at);
    return chain.map(({ raw }) => new X509Certificate(raw));
  }
}
