import { findHome } from '../../home/find-home.js';
import { callOperator } from '../../installation/operator-client.js';

interface RefusalDetails {
  readonly reason?: string;
  readonly customKeyStoreId?: string;
}

interface Refusal {
  readonly errorMessage?: string;
  readonly additionalEventData?: RefusalDetails;
}

/** Returns what the newest audit record with this error's message says about it. */
export async function findRefusal(
  failure: Error,
  home: string | undefined,
): Promise<RefusalDetails> {
  const { records } = await callOperator(findHome(home), 'AwsRefusals').catch(() => ({
    records: [],
  }));
  const refusal = records
    .map((text) => JSON.parse(text) as Refusal)
    .findLast(({ errorMessage }) => errorMessage === failure.message);
  return refusal?.additionalEventData ?? {};
}
