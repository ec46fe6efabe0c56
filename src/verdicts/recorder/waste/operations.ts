// The PKCS #11 calls that do a program's work, and the objects that they create.
import { CKA, CKO } from '../../../core/pkcs11.js';
import type { FinishedCall } from '../../../pkcs11/trace/tracer.js';
import type { P11Attribute } from '../../../protocol/p11/attributes.js';
import type { P11CallName } from '../../../protocol/p11/calls.js';

export interface Operation {
  /** its name in a note */
  readonly noun: string;
  /** whether its arguments begin with a session, a mechanism and a key */
  readonly usesKey?: true;
  /** the positions of the templates of its new objects */
  readonly templates?: readonly number[];
}

const DERIVATION: Operation = { noun: 'key derivations', usesKey: true, templates: [3] };

export const OPERATIONS: { readonly [N in P11CallName]?: Operation } = {
  C_SignInit: { noun: 'signatures', usesKey: true },
  C_VerifyInit: { noun: 'verifications', usesKey: true },
  C_VerifySignatureInit: { noun: 'verifications', usesKey: true },
  C_EncryptInit: { noun: 'encryptions', usesKey: true },
  C_DecryptInit: { noun: 'decryptions', usesKey: true },
  C_WrapKey: { noun: 'key wraps', usesKey: true },
  C_UnwrapKey: { noun: 'key unwraps', usesKey: true, templates: [4] },
  C_DeriveKey: DERIVATION,
  C_DeriveKey2: DERIVATION,
  C_DeriveSecret: { noun: 'key agreements', usesKey: true },
  C_EncapsulateKey: { noun: 'encapsulations', usesKey: true, templates: [3] },
  C_DecapsulateKey: { noun: 'decapsulations', usesKey: true, templates: [3] },
  C_GenerateKey: { noun: 'key generations', templates: [2] },
  C_GenerateKeyPair: { noun: 'key generations', templates: [2, 3] },
  C_CreateObject: { noun: 'imports', templates: [1] },
  C_DigestInit: { noun: 'digests' },
  C_GenerateRandom: { noun: 'requests for random bytes' },
};

const KEY_CLASSES: ReadonlySet<unknown> = new Set([
  CKO.SECRET_KEY,
  CKO.PRIVATE_KEY,
  CKO.PUBLIC_KEY,
]);

function isSessionKey(template: readonly P11Attribute[]): boolean {
  const isOnToken = template.some(({ type, value }) => type === CKA.TOKEN && value !== false);
  const isKey = template.every(({ type, value }) => type !== CKA.CLASS || KEY_CLASSES.has(value));
  return isKey && !isOnToken;
}

export function listCreated(
  { request, result }: FinishedCall,
  { templates = [] }: Operation,
): { readonly handle: number; readonly isSessionKey: boolean }[] {
  const handles = result.values?.slice(-templates.length) ?? [];
  return templates.flatMap((position, index) => {
    const handle = handles[index];
    // a call that only asks for a length creates nothing
    if (typeof handle !== 'number' || handle === 0) return [];
    return { handle, isSessionKey: isSessionKey(request.args[position] as P11Attribute[]) };
  });
}
