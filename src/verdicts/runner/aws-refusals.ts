// What `keyspan run` says about its command's AWS requests if the command fails.
import { parseArn, type Arn } from '../../core/arn.js';
import { readMissingKey } from '../../core/errors/released-wording.js';
import { isCustomerAlias, isKmsKeyId } from '../../core/ids.js';
import type { Home } from '../../core/home-paths.js';
import { line } from '../../core/text/printable-text.js';
import { callOperator } from '../../installation/operator-client.js';
import { findSpecAndUsage } from '../../protocol/aws/kms-algorithms.js';
import { formatAuditLine } from '../../terminal/audit-line.js';
import { explainEntry, isDenied, type DeniedEntry } from '../../terminal/denials.js';

const SHOWN_MAX = 5;
const SET_UP_ERROR = /^(?:NotFoundException|MalformedPolicy|InvalidArn)/;
const ALGORITHM_FIELD = /^(?:signing|mac|encryption|keyAgreement|encapsulation)Algorithm$/;

interface RefusedEntry extends DeniedEntry {
  readonly eventName?: string;
  readonly requestParameters?: Readonly<Record<string, unknown>> | null;
}

const isOfProxy = ({ additionalEventData: data }: DeniedEntry): boolean =>
  !!data && 'xksKeyId' in data && 'reason' in data;

/**
 * Lists the last requests that were denied, failed at an XKS proxy, or had an unknown key or an
 * invalid policy or ARN.
 */
export async function describeAwsRefusals(home: Home): Promise<string | undefined> {
  const { records } = await callOperator(home, 'AwsRefusals');
  // a call that S3 makes to KMS fails twice with the same explanation
  const headings = new Map<string, string>();
  for (const record of records) {
    const entry = JSON.parse(record) as RefusedEntry;
    const missing = findMissingKey(entry);
    const isOfSetUp = SET_UP_ERROR.test(String(entry.errorCode)) || isOfProxy(entry);
    if (!missing && !isDenied(entry) && !isOfSetUp) continue;
    const lines = missing ? await explainMissingKey(home, missing, entry) : explainEntry(entry);
    headings.set(lines.join('\n    '), formatAuditLine(record));
  }
  const entries = [...headings].slice(-SHOWN_MAX).map(([why, what]) => `  ${what}\n    ${why}`);
  if (entries.length === 0) return undefined;
  return ['The last AWS requests that were refused:', ...entries].join('\n');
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
  { account, region, resource }: Arn,
  call: RefusedEntry,
): Promise<string[]> {
  const missing = line`There is no ${resource} in the account ${account} in ${region}.`;
  const { keys } = await callOperator(home, 'KeyList', { search: resource });
  const named = keys.filter(({ id, aliases }) => [`key/${id}`, ...aliases].includes(resource));
  if (named.some((key) => key.account === account && key.region === region)) {
    return [line`${resource} did not exist yet. It was created later.`];
  }
  const [found] = named;
  if (found?.account === account) return [missing, line`It is in the region ${found.region}.`];
  if (found) {
    return [missing, line`It is in another account. Name it by its ARN, ${found.arn}`];
  }
  if (resource.startsWith('alias/aws/'))
    return [missing, 'Only its service can create and use it.'];
  const id = resource.startsWith('key/') ? resource.slice('key/'.length) : undefined;
  if (id === undefined && !isCustomerAlias(resource))
    return [missing, 'No alias can have this name. Use 1 to 250 letters, digits, /, _, - or :.'];
  if (id !== undefined && !isKmsKeyId(id))
    return [
      missing,
      'No key can have this id. Use a UUID in lower case, or mrk- and 32 hex digits.',
    ];
  const own = await callOperator(home, 'Status');
  const fields = [
    id === undefined ? `aliases: [${JSON.stringify(resource)}]` : `id: ${id}`,
    ...suggestKeyType(call),
    ...(account === own.account ? [] : [`account: '${account}'`]),
    ...(region === own.region ? [] : [`region: ${region}`]),
  ];
  const entry = line`    - { ${fields.join(', ')} }`;
  return [missing, 'To create it, add this to the file of --seed:', '  keys:', entry];
}
