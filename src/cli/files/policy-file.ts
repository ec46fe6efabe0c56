import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { readInputFile } from '../../core/text/input-file.js';
import { parseInputJson } from '../../core/text/input-json.js';
import { normalizeLineEnds, positionIn } from '../../core/text/input-text.js';

/**
 * Reports a JSON error with its line and column. The service, like AWS, does not say where it is.
 * @param file where the policy came from
 * @throws KeyspanError MalformedPolicyDocumentException, as the service would
 */
export function checkPolicySyntax(policy: string, file?: string): void {
  try {
    parseInputJson(normalizeLineEnds(policy));
  } catch (cause) {
    const subject = file === undefined ? 'The policy' : `The policy in ${file}`;
    const message = `${subject} is not valid JSON: ${(cause as Error).message}`;
    throw new KeyspanError('MalformedPolicyDocumentException', message, { cause });
  }
}

/** @throws FileError, InputError, and the error of `checkPolicySyntax` */
export function readPolicyFile(path: string): string {
  const policy = readInputFile(path, LIMITS.settings_file_max_bytes);
  checkPolicySyntax(policy, path);
  return policy;
}

/** Says where a key policy has a character that KMS refuses. KMS only quotes its pattern. */
export function locateRefusedCharacter(policy: string): string | undefined {
  const text = normalizeLineEnds(policy);
  const at = text.search(/[^\t\n\r -\xff]/);
  const code = text.codePointAt(at)?.toString(16).toUpperCase().padStart(4, '0');
  return code && `Replace the character U+${code} at ${positionIn(text, at)} of the policy.`;
}
