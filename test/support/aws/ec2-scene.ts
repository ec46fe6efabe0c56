import { afterAll, beforeAll, beforeEach, expect } from 'vitest';
import { wire } from './aws-request.js';
import { CloudHsmAccount } from './cloudhsm-account.js';
import { Ec2Client, type Ec2Answer } from './ec2-client.js';
import { signedHeaders } from './sigv4-signer.js';

export let account: CloudHsmAccount;
export let ec2: Ec2Client;

/** Starts a daemon for a test file, and gives each test an empty region of its own. */
export function useEc2(): void {
  let regions = 0;
  beforeAll(async () => {
    ec2 = new Ec2Client(() => account.url);
    account = await CloudHsmAccount.open();
  });
  beforeEach(() => void (ec2.region = `eu-west-${(regions += 1)}`));
  afterAll(async () => {
    ec2[Symbol.dispose]();
    await account[Symbol.asyncDispose]();
  });
}

export const tagged = (ResourceType: string, tags: Record<string, string>): object => ({
  TagSpecifications: [
    { ResourceType, Tags: Object.entries(tags).map(([Key, Value]) => ({ Key, Value })) },
  ],
});
export const pick = (items: readonly Ec2Answer[], field: string): string[] =>
  items.map((one) => String(one[field])).sort();
export const newGroup = (VpcId: string, GroupName: string): Promise<string> =>
  ec2.create('SecurityGroup', { VpcId, GroupName, Description: 'for tests' });

/** Expects each call to fail with its code. */
export async function expectCodes(
  cases: readonly (readonly [string, object, string])[],
): Promise<void> {
  const found = cases.map(async ([action, params]) => [
    action,
    params,
    await ec2.code(action, params),
  ]);
  expect(await Promise.all(found)).toEqual(cases);
}

/** Sends what no SDK would, and returns the status and the XML. */
export async function post(body: string): Promise<string> {
  const headers = {
    host: new URL(account.url).host,
    'content-type': 'application/x-www-form-urlencoded',
  };
  const signed = await signedHeaders(
    { method: 'POST', path: '/', headers, body },
    { service: 'ec2' },
  );
  const { status, text } = await wire(`${account.url}/`, { method: 'POST', headers: signed, body });
  return `${status} ${text}`;
}
