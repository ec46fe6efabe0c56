import { line } from '../core/text/printable-text.js';
import { inlineSh } from '../core/text/shell-words.js';
import type { RestoredSnapshot } from '../protocol/keyspan/operator.js';

/** One warning for each KMS key that a restore could not make usable. */
export const listMaterialWarnings = ({ keysWithoutMaterial = [] }: RestoredSnapshot): string[] =>
  keysWithoutMaterial.map(({ keyId, keyStore }) => {
    const show = inlineSh`keyspan key-store show ${keyStore}`;
    return line`Warning: the key ${keyId} has no material in its key store. See ${show}.`;
  });
