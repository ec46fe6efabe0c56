// Wherever a seed takes a policy, it also takes the path of a JSON file.
import { statSync } from 'node:fs';
import { tryOr } from '../core/fallback.js';
import { LIMITS } from '../core/limits.js';
import { FileError, readInputFile, withFile } from '../core/text/input-file.js';
import { parseInputJson } from '../core/text/input-json.js';
import { decodeText, InputError } from '../core/text/input-text.js';
import { line } from '../core/text/printable-text.js';
import { replacePolicyPaths } from '../protocol/seed-policy-paths.js';
import { SchemaError } from '../protocol/schema.js';

/** Where the AWS CLI's output has the policy. */
interface CliOutput {
  /** `iam get-role-policy`, `get-user-policy` and `get-group-policy` */
  readonly PolicyDocument?: unknown;
  /** `iam get-policy-version` */
  readonly PolicyVersion?: { readonly Document?: unknown };
  /** `iam get-role` */
  readonly Role?: { readonly AssumeRolePolicyDocument?: unknown };
  /** `kms get-key-policy` and `s3api get-bucket-policy` */
  readonly Policy?: unknown;
}

/**
 * Replaces each path in a parsed seed with the policy in that file.
 * @param folder where relative paths start
 * @throws SchemaError
 */
export function loadPolicyFiles(seed: unknown, folder: string): void {
  replacePolicyPaths(seed, folder, readPolicy);
}

function readPolicy(path: string): string {
  try {
    // reading a pipe would block the daemon
    if (!withFile(path, 'read', () => statSync(path).isFile())) {
      throw new InputError(line`${path} is not a regular file`);
    }
    return readInputFile(path, LIMITS.settings_file_max_bytes, (bytes) =>
      unwrapPolicy(decodeText(bytes)),
    );
  } catch (error) {
    const isExpected = error instanceof FileError || error instanceof InputError;
    throw isExpected ? new SchemaError(error.message) : error;
  }
}

function unwrapPolicy(text: string): string {
  if (text.trim() === '') {
    throw new InputError('it is empty. A shell empties the file after > before the command starts');
  }
  const value = parseInputJson(text);
  const { PolicyDocument, PolicyVersion, Role, Policy } = (value ?? {}) as CliOutput;
  const policy =
    PolicyDocument ?? PolicyVersion?.Document ?? Role?.AssumeRolePolicyDocument ?? Policy ?? value;
  if (typeof policy !== 'string') return JSON.stringify(policy);
  // IAM's API returns policies URL-encoded, and only some clients decode them
  return policy.startsWith('%') ? tryOr(() => decodeURIComponent(policy), policy) : policy;
}
