// Applies the rule `empty-context-value` to the actions of KMS.
import {
  checkNewContext,
  INVALID_CONTEXT,
  noteStoredContext,
} from '../../../auth/rules/encryption-contexts.js';
import { isKeyspanError } from '../../../core/errors.js';
import { ExplainedError } from '../../../core/errors/explained-error.js';
import type { EncryptionContext } from '../formats/ciphertext.js';
import type { KmsContext, KmsRequest } from '../requests/request.js';

interface RequestContexts {
  /** the context of the ciphertext that the request decrypts */
  readonly stored?: EncryptionContext | undefined;
  /** the context of the ciphertext that the request asks for */
  readonly wanted?: EncryptionContext | undefined;
}

const refuse = (reason: string): Error =>
  new ExplainedError('ValidationException', reason, INVALID_CONTEXT, { kind: 'reason-in-audit' });

/**
 * A re-encryption may keep the pairs of its old ciphertext, even if the rule is enforced.
 * @throws ValidationException
 */
export function checkContexts(
  { identities }: KmsContext,
  request: Pick<KmsRequest, 'caller' | 'call'>,
  { stored, wanted }: RequestContexts,
): void {
  if (request.call.isContextChecked) return;
  if (stored) noteStoredContext(request, stored);
  if (!wanted) return;
  const added = stored ? [...wanted].filter(([name, value]) => stored.get(name) !== value) : wanted;
  checkNewContext(identities, request, added, refuse);
}

/**
 * AWS refuses an empty value before it decrypts. Keyspan first tries the ciphertext, and applies
 * the rule only if it does not open, because no data can be lost then.
 * @param failure the vault's error
 * @throws ValidationException
 */
export function checkFailedContext(
  { identities }: KmsContext,
  request: Pick<KmsRequest, 'caller' | 'call'>,
  stored: EncryptionContext | undefined,
  failure: unknown,
): void {
  if (request.call.isContextChecked || !isKeyspanError(failure, 'VaultDataInvalid')) return;
  checkNewContext(identities, request, stored ?? [], refuse);
}
