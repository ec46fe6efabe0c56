import type { Home } from '../../core/home-paths.js';
import { findHome } from '../../home/find-home.js';
import { callOperator } from '../../installation/operator-client.js';
import { summarizeTrouble, type KeyTrouble } from '../../protocol/keyspan/key-actions.js';
import { withHint } from '../../terminal/error-text.js';
import { findRefusal } from './refusal-record.js';

const NAMED_KEY = /(arn:\S+) is unavailable/;

/** AWS's messages about a key that does not work are vague, but the daemon knows the reason. */
export async function explainKeyError(failure: Error, home: string | undefined): Promise<void> {
  const trouble = await findTrouble(findHome(home), failure.message).catch(() => undefined);
  if (trouble) return void withHint(failure, summarizeTrouble(trouble));
  // the request may have met damage that no repair has found yet
  if (NAMED_KEY.test(failure.message)) withHint(failure, (await findRefusal(failure, home)).reason);
}

async function findTrouble(home: Home, message: string): Promise<KeyTrouble | undefined> {
  const [, key] = NAMED_KEY.exec(message) ?? [];
  if (key !== undefined) return (await callOperator(home, 'KeyShow', { key })).trouble;
  const { keyTroubles = [] } = await callOperator(home, 'Status');
  const isOfStore = message.includes('your CloudHSM cluster');
  const candidates = keyTroubles
    .filter(({ keys }) => keys === undefined)
    .filter(({ keyStore }) => (keyStore !== undefined) === isOfStore);
  // the message names no cluster, so with several, the usual hint leads to the status
  return candidates.length === 1 ? candidates[0] : undefined;
}
