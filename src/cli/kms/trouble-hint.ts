import type { UnusableKey } from '../../core/errors/detail.js';
import type { Home } from '../../core/home-paths.js';
import { findHome } from '../../home/find-home.js';
import { callOperator } from '../../installation/operator-client.js';
import { summarizeTrouble, type KeyTrouble } from '../../protocol/keyspan/key-actions.js';
import { withHint } from '../../terminal/error-text.js';
import { findRefusal } from './refusal-record.js';

/** AWS's messages about a key that does not work are vague, but the daemon knows the reason. */
export async function explainKeyError(
  failure: Error,
  detail: UnusableKey,
  home: string | undefined,
): Promise<void> {
  withHint(failure, detail.diagnosis ?? (await requestDiagnosis(failure, detail, home)));
}

/** An error that came over the WebSocket has no diagnosis. */
async function requestDiagnosis(
  failure: Error,
  detail: UnusableKey,
  home: string | undefined,
): Promise<string | undefined> {
  const trouble = await findTrouble(findHome(home), detail).catch(() => undefined);
  if (trouble) return summarizeTrouble(trouble);
  // the request may have met damage that no repair has found yet
  return detail.arn === undefined ? undefined : (await findRefusal(failure, home)).reason;
}

async function findTrouble(
  home: Home,
  { scope, arn }: UnusableKey,
): Promise<KeyTrouble | undefined> {
  if (arn !== undefined) return (await callOperator(home, 'KeyShow', { key: arn })).trouble;
  if (scope === 'key') return undefined;
  const { keyTroubles = [] } = await callOperator(home, 'Status');
  const candidates = keyTroubles
    .filter(({ keys }) => keys === undefined)
    .filter(({ keyStore }) => (keyStore !== undefined) === (scope === 'key-store'));
  // the error names no cluster, so with several, the usual hint leads to the status
  return candidates.length === 1 ? candidates[0] : undefined;
}
