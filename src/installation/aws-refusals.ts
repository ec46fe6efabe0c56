// What `keyspan run` says about its command's AWS requests if the command fails.
import { parseArn, type Arn } from '../core/arn.js';
import { readMissingKey } from '../core/errors/released-wording.js';
import { isCustomerAlias, isKmsKeyId } from '../core/ids.js';
import type { Home } from '../core/home-paths.js';
import { line } from '../core/text/printable-text.js';
import { callOperator } from './operator-client.js';
import { findSpecAndUsage } from '../protocol/aws/kms-algorithms.js';
import { isDenied, type DeniedEntry } from '../terminal/denials.js';
import {
  explainFailure,
  formatFailure,
  formatReason,
  type FailedRequest,
} from '../terminal/failed-request.js';

const SHOWN_MAX = 5;
const SET_UP_ERROR = /^(?:NotFoundException|MalformedPolicy|InvalidArn)/;
const ALGORITHM_FIELD = /^(?:signing|mac|encryption|keyAgreement|encapsulation)Algorithm$/;

interface RefusedEntry extends FailedRequest {
  readonly eventName?: string;
  readonly requestParameters?: Readonly<Record<string, unknown>> | null;
}

const isOfProxy = ({ additionalEventData: data }: DeniedEntry): boolean =>
  !!data && 'xksKeyId' in data && 'reason' in data;

interface Failure {
  readonly text: string;
  /** whether it was denied, failed at an XKS proxy, or had an unknown key or an invalid policy */
  readonly isOfSetUp: boolean;
}

/**
 * Lists the last requests that failed, with their reasons. Mistakes in the set-up are counted
 * separately, so that the errors which tests provoke on purpose cannot crowd them out.
 */
export async function describeAwsFailures(home: Home): Promise<string | undefined> {
  const failures = await listFailures(home);
  const others = failures.filter(({ isOfSetUp }) => !isOfSetUp).slice(-SHOWN_MAX);
  const shown = new Set([...selectSetUp(failures), ...others]);
  return formatFailures(failures.filter((failure) => shown.has(failure)));
}

/** Like `describeAwsFailures`, but only for mistakes in the set-up, such as denials. */
export async function describeAwsRefusals(home: Home): Promise<string | undefined> {
  return formatFailures(selectSetUp(await listFailures(home)));
}

const selectSetUp = (failures: readonly Failure[]): Failure[] =>
  failures.filter(({ isOfSetUp }) => isOfSetUp).slice(-SHOWN_MAX);

function formatFailures(failures: readonly Failure[]): string | undefined {
  if (failures.length === 0) return undefined;
  const entries = failures.map(({ text }) => `  ${text}`);
  return ['The last AWS requests that were refused:', ...entries].join('\n');
}

/** Returns the last failure with each explanation, oldest first. */
async function listFailures(home: Home): Promise<Failure[]> {
  const { records } = await callOperator(home, 'AwsRefusals');
  const failures = new Map<string, Failure>();
  for (const record of records) {
    const entry = JSON.parse(record) as RefusedEntry;
    const lines = await explainRequest(home, entry);
    if (!lines) continue;
    // a call that S3 makes to KMS fails twice with the same explanation
    const cause = JSON.stringify(lines.length > 0 ? lines : [entry.eventName, entry.errorCode]);
    const text = [formatFailure(entry), ...lines].join('\n    ');
    failures.delete(cause);
    failures.set(cause, { text, isOfSetUp: isSetUpMistake(entry) });
  }
  return [...failures.values()];
}

const isSetUpMistake = (entry: RefusedEntry): boolean =>
  isDenied(entry) ||
  isOfProxy(entry) ||
  SET_UP_ERROR.test(String(entry.errorCode)) ||
  findMissingKey(entry) !== undefined;

/** @returns undefined if the program has only looked for a key before creating it */
async function explainRequest(home: Home, entry: RefusedEntry): Promise<string[] | undefined> {
  const missing = findMissingKey(entry);
  if (!missing) return explainFailure(entry);
  return await explainMissingKey(home, missing, entry);
}

/** For a key in another account, only the denial's reason says that it does not exist. */
function findMissingKey({ additionalEventData, errorMessage }: DeniedEntry): Arn | undefined {
  const message = additionalEventData?.denial?.reason ?? String(errorMessage);
  return parseArn(readMissingKey(message) ?? '');
}

/** The fields that a seeded key needs in order to serve a request. */
function suggestKeyType({ eventName, requestParameters }: RefusedEntry): string[] {
  const [, named] =
    Object.entries(requestParameters ?? {}).find(([name]) => ALGORITHM_FIELD.test(name)) ?? [];
  // GetPublicKey names no algorithm, and works with any asymmetric key
  const key = findSpecAndUsage(eventName === 'GetPublicKey' ? 'ECDSA_SHA_256' : named);
  return key && key.spec !== 'SYMMETRIC_DEFAULT'
    ? [`keySpec: ${key.spec}`, `keyUsage: ${key.usage}`]
    : [];
}

async function explainMissingKey(
  home: Home,
  arn: Arn,
  call: RefusedEntry,
): Promise<string[] | undefined> {
  const { account, region, resource } = arn;
  const missing = line`There is no ${resource} in the account ${account} in ${region}.`;
  const { keys } = await callOperator(home, 'KeyList', { search: resource });
  const named = keys.filter(({ id, aliases }) => [`key/${id}`, ...aliases].includes(resource));
  const own = named.filter((key) => key.account === account);
  if (own.some((key) => key.region === region)) {
    // a key that Keyspan has hidden, to simulate AWS's delays, has a reason
    if (call.eventName === 'DescribeKey' && !call.additionalEventData?.reason) return undefined;
    return [line`${resource} did not exist yet. It was created later.`, ...formatReason(call)];
  }
  // the request's own reason would only repeat this
  if (own[0]) return [missing, line`It is in the region ${own[0].region}.`];
  const advice = named[0]
    ? [line`It is in another account. Name it by its ARN, ${named[0].arn}`]
    : await adviseOnCreation(home, arn, call);
  return [missing, ...advice, ...formatReason(call)];
}

async function adviseOnCreation(
  home: Home,
  { account, region, resource }: Arn,
  call: RefusedEntry,
): Promise<string[]> {
  if (resource.startsWith('alias/aws/')) return ['Only its service can create and use it.'];
  const id = resource.startsWith('key/') ? resource.slice('key/'.length) : undefined;
  if (id === undefined && !isCustomerAlias(resource))
    return ['No alias can have this name. Use 1 to 250 letters, digits, /, _, - or :.'];
  if (id !== undefined && !isKmsKeyId(id))
    return ['No key can have this id. Use a UUID in lower case, or mrk- and 32 hex digits.'];
  const own = await callOperator(home, 'Status');
  const fields = [
    id === undefined ? `aliases: [${JSON.stringify(resource)}]` : `id: ${id}`,
    ...suggestKeyType(call),
    ...(account === own.account ? [] : [`account: '${account}'`]),
    ...(region === own.region ? [] : [`region: ${region}`]),
  ];
  const entry = line`    - { ${fields.join(', ')} }`;
  return ['To create it, add this to the file of --seed:', '  keys:', entry];
}
