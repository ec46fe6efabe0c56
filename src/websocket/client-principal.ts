import type { TLSSocket } from 'node:tls';
import { KeyspanError } from '../core/errors.js';
import { INVALID_TOKEN, type AccessKeys } from '../auth/callers/credentials.js';
import { readPrincipal, type Principal } from '../auth/principal.js';
import type { SignedCaller } from './signed-upgrade.js';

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

/**
 * A certificate of `--as` has an access key's id as its OU, and stands for that key. Its ARN alone
 * would also match a later role or user of the same name.
 * @param socket one for which `readClientPrincipal` has found a principal
 * @returns undefined for any other certificate
 * @throws KeyspanError UnrecognizedClientException once its role or user has been deleted
 */
export function readBoundCaller(socket: TLSSocket, keys?: AccessKeys): SignedCaller | undefined {
  const id: unknown = socket.getPeerCertificate().subject.OU;
  if (typeof id !== 'string') return undefined;
  const findPrincipal = (): Principal => {
    const key = keys?.find(id);
    if (key) return key.principal;
    throw new KeyspanError('UnrecognizedClientException', INVALID_TOKEN);
  };
  return { principal: findPrincipal(), check: findPrincipal };
}
