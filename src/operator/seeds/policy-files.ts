// Wherever a seed takes a policy, it also takes the path of a JSON file.
import { statSync } from 'node:fs';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { FileError, readInputFile, withFile } from '../../core/text/input-file.js';
import { parseInputJson } from '../../core/text/input-json.js';
import { decodeText, InputError } from '../../core/text/input-text.js';
import { line } from '../../core/text/printable-text.js';
import { replacePolicyPaths } from '../../protocol/seed-policy-paths.js';
import { SchemaError } from '../../protocol/schema.js';

/** The fields in which AWS's responses have a policy, or an object that has one. */
const WRAPPERS = [
  'PolicyDocument',
  'PolicyVersion',
  'Document',
  'Role',
  'AssumeRolePolicyDocument',
  'Policy',
];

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
  // with `--output text`, `kms get-key-policy` adds the policy's name
  const json = decodeIfEncoded(text.replace(/(?<=\})\s*\tdefault\s*$/, ''));
  const cause = json.trimStart().startsWith('{') ? undefined : findCause(json);
  if (cause) throw new InputError(`it is not JSON, but ${cause}`);
  if (json.includes('"@{')) throw new InputError('PowerShell has cut it off. Add -Depth 20');
  const policy = unwrap(parseInputJson(json));
  if (Array.isArray(policy))
    throw new InputError('it is a list. Let --query select one whole policy');
  return typeof policy === 'string' ? decodeIfEncoded(policy) : JSON.stringify(policy);
}

function unwrap(value: unknown): unknown {
  // a `--query` with a filter gives a list
  if (Array.isArray(value) && value.length === 1 && !('Effect' in Object(value[0])))
    return unwrap(value[0]);
  const field = WRAPPERS.find((name) => typeof value === 'object' && value && name in value);
  return field === undefined ? value : unwrap((value as Record<string, unknown>)[field]);
}

/** IAM's API returns policies URL-encoded, and only some clients decode them. */
const decodeIfEncoded = (text: string): string =>
  text.startsWith('%') ? tryOr(() => decodeURIComponent(text), text) : text;

/** How a policy looks that was not saved as JSON, and what to tell the user. */
const OTHER_FORMATS = [
  [
    /^(?:STATEMENT|POLICYVERSION|ROLE|POLICYDOCUMENT)\t/m,
    "the AWS CLI's --output text, which loses the structure. Save it with --output json",
  ],
  [
    /^\w*Document +: |^-{4,}[ -]*\r?$|^Amazon\.\w+\.Model\./m,
    'a table or a list. Save it with ConvertTo-Json in PowerShell, or with --output json',
  ],
  [
    /^[ -]*(?:Statement|Version|Policy\w*|Role):/m,
    'YAML. Save it with --output json, or put the policy into the seed itself',
  ],
] as const;

const findCause = (text: string): string | undefined =>
  OTHER_FORMATS.find(([pattern]) => pattern.test(text))?.[1];
