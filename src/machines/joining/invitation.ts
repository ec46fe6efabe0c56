import { createPrivateKey, X509Certificate } from 'node:crypto';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { readInputFile } from '../../core/text/input-file.js';
import { object, text } from '../../protocol/schema.js';
import type { Credentials } from '../peers/certificates.js';

/**
 * An invitation is a client certificate that may do nothing but join, so joining uses mutual TLS
 * like everything else. Whether it is still valid is recorded in the store.
 */
export interface Invitation extends Credentials {
  readonly id: string;
  /** the store's id */
  readonly installation: string;
}

const PREFIX = 'keyspan-invitation-1.';
const field = text({ max: LIMITS.invitation_max_bytes });
const schema = object({
  id: text({ max: 64 }),
  installation: field,
  ca: field,
  cert: field,
  key: field,
});

/** @returns one line */
export const formatInvitation = (invitation: Invitation): string =>
  PREFIX + Buffer.from(JSON.stringify(invitation)).toString('base64url');

/** @throws KeyspanError KeyspanConfig */
export function readInvitation(path: string): Invitation {
  const line = readLine(path);
  try {
    if (!line.startsWith(PREFIX)) throw new Error('an unknown format');
    const json = Buffer.from(line.slice(PREFIX.length), 'base64url').toString();
    const invitation = schema(JSON.parse(json));
    const certificate = new X509Certificate(invitation.cert);
    const isIntact =
      certificate.verify(new X509Certificate(invitation.ca).publicKey) &&
      certificate.checkPrivateKey(createPrivateKey(invitation.key));
    if (isIntact) return invitation;
    throw new Error('its parts do not match');
  } catch {
    // the cause could quote the private key
    const message = `${path} is not an invitation from keyspan invite, or it was changed.`;
    throw new KeyspanError('KeyspanConfig', message);
  }
}

function readLine(path: string): string {
  try {
    return readInputFile(path, LIMITS.invitation_max_bytes, (bytes) => bytes.toString().trim());
  } catch (cause) {
    const message = `The invitation cannot be read. ${(cause as Error).message}`;
    throw new KeyspanError('KeyspanConfig', message, { cause });
  }
}
