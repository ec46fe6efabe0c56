const OPERATIONS: readonly (readonly [RegExp, string])[] = [
  [/^C_Sign/, 'signing'],
  [/^C_Verify/, 'verification'],
  [/^C_Encrypt/, 'encryption'],
  [/^C_Decrypt/, 'decryption'],
  [/^C_Digest/, 'hashing'],
  [/^C_GenerateKey$/, 'key generation'],
  [/^C_GenerateKeyPair$/, 'key pair generation'],
  [/^C_GenerateRandom$/, 'random generation'],
  [/^C_CreateObject$/, 'key import'],
  [/^C_WrapKey$/, 'wrapping'],
  [/^C_UnwrapKey$/, 'unwrapping'],
  [/^C_DeriveKey$/, 'key derivation'],
  [/^C_DeriveSecret$/, 'key agreement'],
  [/^C_ExtractKey$/, 'key extraction'],
  [/^C_(?:CopyObject|SetAttributeValue)$/, 'key store update'],
  [/^C_DestroyObject$/, 'key deletion'],
  [/^C_FindObjects/, 'key search'],
  [/^C_Login/, 'login'],
];

/**
 * Names the operation behind a call of the JCE provider, whose users never see PKCS #11.
 * @returns undefined for a call that the provider makes by itself
 */
export const nameForJava = (call: string): string | undefined =>
  OPERATIONS.find(([pattern]) => pattern.test(call))?.[1];
