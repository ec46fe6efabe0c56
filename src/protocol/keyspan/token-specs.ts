import { LIMITS } from '../../core/limits.js';
import { strictObject } from '../file-schemas.js';
import { list, optional, SchemaError, type Schema } from '../schema.js';

/** A token requested by `--token` or by a seed. */
export interface TokenSpec {
  readonly label: string;
  readonly pin: string;
  /** defaults to `pin` */
  readonly soPin?: string;
}

/** The size of the label in CK_TOKEN_INFO. */
const LABEL_MAX_BYTES = 32;

/**
 * A string whose length in bytes is within a range. Errors never quote the value, because it may be
 * a PIN.
 */
const sized =
  (min: number, max: number): Schema<string> =>
  (value) => {
    if (typeof value !== 'string') throw new SchemaError('must be a string', [], 'not-a-string');
    if (/\p{Cc}/u.test(value)) throw new SchemaError('must not contain control characters');
    const bytes = Buffer.byteLength(value);
    if (bytes < min || bytes > max) throw new SchemaError(`must have ${min} to ${max} bytes`);
    return value;
  };

const label: Schema<string> = (value) => {
  const text = sized(1, LABEL_MAX_BYTES)(value);
  // PKCS #11 pads labels with spaces
  if (text.endsWith(' ')) throw new SchemaError('must not end with a space');
  return text;
};

const pin = sized(LIMITS.partition_pin_min_bytes, LIMITS.partition_pin_max_bytes);
const spec = strictObject({ label, pin, soPin: optional(pin) });
const specs = list(spec, { max: LIMITS.partitions_max });

/** A list of tokens with distinct labels. */
export const tokenSpecs: Schema<readonly TokenSpec[]> = (value) => {
  const tokens = specs(value);
  const labels = tokens.map((token) => token.label);
  const repeated = labels.findIndex((one, at) => labels.indexOf(one) !== at);
  if (repeated < 0) return tokens;
  throw new SchemaError('is already used by an earlier token', [String(repeated), 'label']);
};
