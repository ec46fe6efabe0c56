// Says whether a command really ran as the role or user of `--as`.
import { shortenArn } from '../../core/arn.js';
import { line } from '../../core/text/printable-text.js';
import type { Gap, RunRecord } from '../../protocol/keyspan/record.js';

const OWN_CREDENTIALS =
  'They came from a client with its own access key, such as one that a test kit provides.\n' +
  'That is fine for set-up. The code under test must take its credentials from the environment.';

const INCLUDE_TEST_KEY = "If your code gets a kit's own client, add --include-test-key.";

const listBypasses = ({ gaps }: RunRecord): Gap[] =>
  gaps.filter(({ kind }) => kind === 'bypassed-role');

/** Lists the requests that were made with other credentials. */
export function warnOfOtherCallers(record: RunRecord): string | undefined {
  const [gaps, name] = [listBypasses(record), shortenArn(record.role?.arn ?? '')];
  const lines = [...new Set(gaps.map(({ caller = '' }) => caller))].flatMap((caller) => [
    line`Warning: these requests arrived as ${caller}, and not as ${name}:`,
    `  ${gaps
      .filter((gap) => gap.caller === caller)
      .map(({ subject, count }) => line`${subject} (${count})`)
      .join(', ')}`,
  ]);
  return lines.length > 0 ? [...lines, OWN_CREDENTIALS].join('\n') : undefined;
}

/** Says why a command that has succeeded shows nothing about the role, if that is so. */
export function explainIdleRole(record: RunRecord): string | undefined {
  if (!record.role) return undefined;
  const { arn, requests, identityRequests, otherCaller } = record.role;
  const hasOthers = listBypasses(record).length > 0;
  if (hasOthers && requests > 0 && requests === identityRequests) {
    const name = shortenArn(arn);
    const message = line`Only sts:GetCallerIdentity arrived as ${name}`;
    return `${message}, so no permission was tested. ${INCLUDE_TEST_KEY}`;
  }
  if (requests > 0) return undefined;
  const message = line`No request arrived as ${shortenArn(arn)}, so no permission was tested.`;
  if (otherCaller !== undefined) {
    const other = shortenArn(otherCaller);
    const advice = line`Requests arrived as ${other}. To test that caller, give --as ${other}.`;
    return `${message} ${advice}`;
  }
  if (hasOthers) return `${message} ${INCLUDE_TEST_KEY}`;
  return `${message} Either:
  - the command sends nothing to $AWS_ENDPOINT_URL, or its runner took the results from a cache.
  - it uses only keyspan's own commands, which act as the root.
  - it uses only PKCS #11, to which IAM does not apply.`;
}
