// Schemas that several parts of a seed share.
import { isKeyspanError } from '../../core/errors.js';
import { explainError } from '../../core/errors/explained-error.js';
import { LIMITS } from '../../core/limits.js';
import { parseInputJson } from '../../core/text/input-json.js';
import { SchemaError, mapOf, text, type Schema } from '../../protocol/schema.js';

/**
 * A string that passes a check.
 * @param what describes a valid value, for the error message
 */
export const checked =
  <T extends string>(check: (value: string) => boolean, what: string): Schema<T> =>
  (value) => {
    if (typeof value === 'string' && check(value)) return value as T;
    throw new SchemaError(`must be ${what}`);
  };

/**
 * A policy, as a JSON string or as an object.
 * @param check throws if the policy is invalid
 */
export const policy =
  (check: (json: string) => unknown): Schema<string> =>
  (value) => {
    const json = typeof value === 'string' ? value : JSON.stringify(value);
    if (typeof value === 'string') checkJson(value);
    withSchemaErrors(() => check(json), explainError);
    return json;
  };

function checkJson(json: string): void {
  try {
    parseInputJson(json);
  } catch (error) {
    throw new SchemaError(`the policy is not valid JSON: ${(error as Error).message}`);
  }
}

/** Converts a service's validation errors to schema errors. */
export function withSchemaErrors<T>(read: () => T, describe = ({ message }: Error) => message): T {
  try {
    return read();
  } catch (error) {
    throw isKeyspanError(error) ? new SchemaError(describe(error)) : error;
  }
}

const TAG_KEY = /^.{1,128}$/su;

/** Tag values by key. */
export const tags: Schema<readonly { readonly key: string; readonly value: string }[]> = (
  value,
) => {
  const read = mapOf(text({ min: 0, max: 256 }))(value);
  const names = Object.keys(read);
  const wrong = names.find((name) => !TAG_KEY.test(name) || /^aws:/i.test(name));
  if (wrong !== undefined) throw new SchemaError('is not a valid tag key', [wrong]);
  if (names.length > LIMITS.kms_tags_max) {
    throw new SchemaError(`has more than ${LIMITS.kms_tags_max} tags`);
  }
  return Object.entries(read).map(([key, tag]) => ({ key, value: tag }));
};
