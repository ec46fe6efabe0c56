import { findHome } from '../../core/system/home.js';
import { callOperator } from '../../installation/operator-client.js';
import { withHint } from '../../terminal/error-text.js';

interface Refusal {
  readonly errorMessage?: string;
  readonly additionalEventData?: { readonly reason?: string; readonly customKeyStoreId?: string };
}

/** AWS's messages about a proxy are vague, but the request's audit record has the reason. */
export async function explainProxyError(failure: Error, home: string | undefined): Promise<void> {
  const { records } = await callOperator(findHome(home), 'AwsRefusals').catch(() => ({
    records: [],
  }));
  const refusal = records
    .map((text) => JSON.parse(text) as Refusal)
    .findLast(({ errorMessage }) => errorMessage === failure.message);
  const { reason, customKeyStoreId: id } = refusal?.additionalEventData ?? {};
  if (reason === undefined) return;
  const trace = id === undefined ? '' : ` \`keyspan key-store trace ${id}\` shows the requests.`;
  withHint(failure, `The reason: ${reason}.${trace}`);
}
