import type { TLSSocket } from 'node:tls';
import { readPrincipal, type Principal } from '../auth/principal.js';

/**
 * A subject alternative name as node:tls prints it: `KIND:…`, in JSON quotes if it contains a comma
 * or a quote. Names of every kind are parsed, so that none can pretend to be another.
 */
const NAME = /(?:^|, )([^:,]+):("(?:[^"\\]|\\.)*"|[^,]*)/g;

/** The URIs among a certificate's subject alternative names. */
export function uriNames(subjectAltName: string): string[] {
  return Array.from(subjectAltName.matchAll(NAME), ([, kind, name = '']) =>
    kind === 'URI' ? [name.startsWith('"') ? (JSON.parse(name) as string) : name] : [],
  ).flat();
}

/**
 * Returns the principal of a connection. The client certificate must be signed by the client CA and
 * have exactly one URI, the principal's ARN.
 */
export function readClientPrincipal(socket: TLSSocket): Principal | undefined {
  const certificate = socket.authorized ? socket.getPeerCertificate() : undefined;
  const names = uriNames(certificate?.subjectaltname ?? '');
  return names.length === 1 ? readPrincipal(names[0] ?? '') : undefined;
}
