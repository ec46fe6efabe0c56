// What generating, unwrapping and deriving a key have in common.
import { LimitFailure } from '../../failure.js';
import type { Application } from '../application.js';
import { requireUser, requireWritable } from './handlers.js';
import type { P11Session } from '../session.js';
import { checkSecretLength, newObjectAttributes, readSecretType } from '../template.js';

export type Named = ReturnType<typeof newObjectAttributes>;

export type SecretType = ReturnType<typeof readSecretType>;

/** Requires a session that may create keys. */
export function creationSession(
  application: Application,
  handle: number,
  onToken: boolean,
): P11Session {
  const session = application.session(handle);
  requireWritable(session, onToken);
  requireUser(session.view);
  return session;
}

export function requireSecretLength(type: SecretType, length: number): void {
  const lengths = checkSecretLength(type, length);
  if (lengths)
    throw new LimitFailure('KEY_SIZE_RANGE', {
      rule: 'key-size',
      subject: `CKA_VALUE_LEN is ${length}`,
      limit: lengths,
    });
}
