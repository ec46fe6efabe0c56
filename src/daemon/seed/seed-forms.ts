import { isKeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { parseInputJson } from '../../core/text/input-json.js';
import { FormError, mapOf, object, text, type Form } from '../../protocol/form.js';

/** Schemas that several parts of a seed share. */

/**
 * A string that passes a check.
 * @param what describes a valid value, for the error message
 */
export const checked =
  <T extends string>(check: (value: string) => boolean, what: string): Form<T> =>
  (value) => {
    if (typeof value === 'string' && check(value)) return value as T;
    throw new FormError(`must be ${what}`);
  };

/** Like `object`, but rejects unknown fields, which are usually typos. */
export function members<M extends Record<string, Form<unknown>>>(
  forms: M,
): ReturnType<typeof object<M>> {
  const form = object(forms);
  return (value) => {
    if (typeof value === 'object' && value !== null && !Array.isArray(value)) {
      const foreign = Object.keys(value).find((name) => !Object.hasOwn(forms, name));
      const known = Object.keys(forms).join(', ');
      if (foreign !== undefined)
        throw new FormError(`is unknown; valid fields are ${known}`, [foreign]);
    }
    return form(value);
  };
}

/**
 * A policy, as a JSON string or as an object.
 * @param check throws if the policy is invalid
 */
export const policy =
  (check: (json: string) => unknown): Form<string> =>
  (value) => {
    const json = typeof value === 'string' ? value : JSON.stringify(value);
    if (typeof value === 'string') checkJson(value);
    asForm(() => check(json));
    return json;
  };

function checkJson(json: string): void {
  try {
    parseInputJson(json);
  } catch (error) {
    throw new FormError(`the policy is not valid JSON: ${(error as Error).message}`);
  }
}

/** Converts a service's validation errors to schema errors. */
export function asForm<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw isKeyspanError(error) ? new FormError(error.message) : error;
  }
}

const TAG_KEY = /^.{1,128}$/su;

/** Tag values by key. */
export const tags: Form<readonly { readonly key: string; readonly value: string }[]> = (value) => {
  const read = mapOf(text({ min: 0, max: 256 }))(value);
  const names = Object.keys(read);
  const wrong = names.find((name) => !TAG_KEY.test(name) || /^aws:/i.test(name));
  if (wrong !== undefined) throw new FormError('is not a valid tag key', [wrong]);
  if (names.length > LIMITS.kms_tags_max) {
    throw new FormError(`has more than ${LIMITS.kms_tags_max} tags`);
  }
  return Object.entries(read).map(([key, tag]) => ({ key, value: tag }));
};
