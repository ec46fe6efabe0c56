import { ERRORS, KeyspanError } from '../../../core/errors.js';
import { ExplainedError, withAwsMessage } from '../../../core/errors/explained-error.js';
import { isHsmKeyId, type HsmKeyId } from '../../../core/ids.js';
import { id, number, object, oneOf, text, type Infer } from '../../../protocol/schema.js';
import { WRAPPING_ALGORITHMS } from '../../../protocol/aws/kms-fields.js';
import type { Sealer } from '../../../store/sealed.js';
import { decodeValue, encodeValue } from '../../../store/value.js';
import type { StoredKey } from '../records/records.js';
import { SealedTokens } from './sealed-tokens.js';

const VERSION = 1;

const terms = object({
  v: oneOf(VERSION),
  /** the path of the KMS key in the store */
  key: text({ max: 256 }),
  vault: text({ max: 256 }),
  wrappingKey: id<HsmKeyId>(isHsmKeyId),
  spec: oneOf('RSA_2048', 'RSA_3072', 'RSA_4096'),
  algorithm: oneOf(...WRAPPING_ALGORITHMS),
  /** simulated time in seconds */
  validTo: number,
});

/** The terms that GetParametersForImport set for an import into a key. */
export type ImportTerms = Omit<Infer<typeof terms>, 'v'>;

/**
 * Import tokens. Each names the wrapping key and algorithm for one KMS key, and has an expiry time.
 */
export class ImportTokens {
  readonly #tokens: SealedTokens;

  constructor(sealer: Sealer) {
    this.#tokens = new SealedTokens(sealer, 'kms/import-token');
  }

  issue(importTerms: ImportTerms): Uint8Array {
    return this.#tokens.issue(encodeValue(VERSION, importTerms));
  }

  /**
   * @param nowSeconds simulated time
   * @throws InvalidImportTokenException if the token is invalid or for another key;
   * ExpiredImportTokenException
   */
  read(token: Uint8Array, { path }: Pick<StoredKey, 'path'>, nowSeconds: number): ImportTerms {
    const content = this.#tokens.read(token);
    const importTerms = content && decodeValue(content, terms);
    if (importTerms?.key !== path) {
      const code = 'InvalidImportTokenException';
      const reason = importTerms
        ? 'the import token belongs to another key'
        : 'the import token is damaged, still in base64, or from another installation';
      throw withAwsMessage(new ExplainedError(code, reason, ERRORS[code]));
    }
    if (importTerms.validTo <= nowSeconds) throw new KeyspanError('ExpiredImportTokenException');
    return importTerms;
  }
}
