// A test that has left its own account may have passed with the keys of an earlier test.
import { KeyspanError } from '../core/errors.js';
import { line } from '../core/text/printable-text.js';
import type { StrayRequest } from '../protocol/keyspan/test-actions.js';

const REMEDY =
  "Remove the suite's own credentials, and create clients after the account and with its " +
  'credentials. For moto\'s mock_aws, pass config={"core": {"mock_credentials": False}}.';

const OF_CACHED_CLIENT =
  "A cached client acts in that test's account, so create it again for each test. To share an " +
  'account on purpose, create it in a fixture or a hook that outlasts the tests.';

const ON_PURPOSE = "To use the shared account too, take the kit's credentials for it.";

export function describeStray(stray: StrayRequest, test: string): string {
  const { action, accessKeyId, account, isVerified, isCertain, endedTest } = stray;
  if (endedTest !== undefined) {
    const sender = isCertain ? line`${test}` : line`Warning: ${test} or a parallel test`;
    const key = line`the access key of ${endedTest}, which has ended`;
    return `${sender} sent ${action} with ${key}. ${OF_CACHED_CLIENT}`;
  }
  const subject = isCertain
    ? line`${test} has an empty account of its own, but`
    : line`Warning: no request has used the empty account of ${test}, and it or a parallel test`;
  const key = accessKeyId === undefined ? 'no access key' : line`the access key "${accessKeyId}"`;
  const effect = isVerified
    ? `That key acts in the account ${account}, which other tests use too.`
    : `With --auth any, that acts in the shared account ${account}.`;
  const remedy = isVerified ? REMEDY : `${REMEDY} ${ON_PURPOSE}`;
  return `${subject} sent ${action} with ${key}. ${effect} ${remedy}`;
}

/**
 * Only warns if the request may be another test's.
 * @throws KeyspanError KeyspanAccountBypassed
 */
export function requireOwnAccount(
  stray: StrayRequest | undefined,
  test: { readonly name: string; warn(warning: string): void },
): void {
  if (!stray) return;
  const text = describeStray(stray, test.name);
  if (stray.isCertain) throw new KeyspanError('KeyspanAccountBypassed', text);
  test.warn(text);
}
