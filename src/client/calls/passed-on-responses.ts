// A program may pass a response of KMS on as a request. Its other fields then only describe the
// key, the grant or the data, whereas in a request that was written by hand they are mistakes.
import { KMS_ACTIONS, KMS_SCHEMAS, type KmsAction } from '../../protocol/aws/kms.js';
import { KEY_METADATA } from '../../protocol/aws/kms-responses.js';
import type { Fields } from '../../protocol/aws/shapes.js';
import { refuseName, usageError } from './arguments.js';

type Given = Readonly<Record<string, unknown>>;

/** AWS's SDK adds this to every response. */
const SDK_FIELD = '$metadata';
/** KMS assumes this algorithm, so a request without it means the same. */
const DEFAULT_ALGORITHM = 'SYMMETRIC_DEFAULT';

/** For a field of a response, the parameters that mean the same under another name. */
const PARAMETERS: ReadonlyMap<string, readonly string[]> = new Map([
  ['KeyId', ['SourceKeyId', 'TargetKeyId']],
  ['TargetKeyId', ['KeyId']],
  ['EncryptionAlgorithm', ['SourceEncryptionAlgorithm']],
  ['DestinationEncryptionAlgorithm', ['EncryptionAlgorithm']],
  ['Constraints', ['EncryptionContext', 'SourceEncryptionContext']],
  ['CustomKeyStoreName', ['NewCustomKeyStoreName']],
  ['PendingDeletionWindowInDays', ['PendingWindowInDays']],
  ['NextMarker', ['Marker']],
]);

/** The structures in a response, such as a key's metadata or the entries of a list. */
const listParts = (response: Fields): Fields[] =>
  Object.values(response)
    .map((field) => (field.kind === 'list' ? field.of : field))
    .flatMap((shape) => (shape.kind === 'structure' ? [shape.members] : []));

const RESPONSES: readonly Fields[] = [
  ...Object.values(KMS_SCHEMAS).flatMap(({ response }) => [response, ...listParts(response)]),
  // the result of `kms.createKey`
  { ...KEY_METADATA.members, KeyMetadata: KEY_METADATA },
];

/**
 * Accepts fields that an action does not take only as the rest of a whole response, of which the
 * action uses a part. None of them may stand for a parameter that would then be missing.
 * @throws KeyspanError KeyspanUsage
 */
export function requirePassedOnResponse(
  action: KmsAction,
  others: readonly string[],
  given: Given,
): void {
  const request: Fields = KMS_ACTIONS[action];
  const names = others.filter((name) => name !== SDK_FIELD);
  const values = names.map((name) => given[name]);
  for (const name of names) {
    const parameter = findParameter(request, name);
    if (parameter !== undefined && !isRedundant(given[name], given[parameter], values))
      throw usageError(`${action} does not take ${name}. Use ${parameter} instead.`);
    const isInResponse = RESPONSES.some(
      (response) => Object.hasOwn(response, name) && isPassedOn(response, request, given),
    );
    if (!isInResponse) refuseName(action, name, Object.keys(request));
  }
}

/** The parameter under which a request takes a field of a response. */
function findParameter(request: Fields, name: string): string | undefined {
  if (Object.hasOwn(request, name)) return name;
  return PARAMETERS.get(name)?.find((parameter) => Object.hasOwn(request, parameter));
}

/**
 * Whether the parameter already says what a field says under another name.
 * @param values those of the response, in which a key has several names
 */
const isRedundant = (field: unknown, parameter: unknown, values: readonly unknown[]): boolean =>
  parameter === undefined ? field === DEFAULT_ALGORITHM : values.includes(parameter);

function isPassedOn(response: Fields, request: Fields, given: Given): boolean {
  const names = Object.keys(response);
  const isGiven = (name: string): boolean =>
    (given[name] ?? given[findParameter(request, name) ?? name]) !== undefined;
  const isWhole = names.every((name) => !response[name]?.required || isGiven(name));
  return isWhole && names.some((name) => findParameter(request, name) !== undefined);
}
