import { inlineSh } from '../../core/text/shell-words.js';
import { withHint } from '../../terminal/error-text.js';
import { findRefusal } from '../kms/refusal-record.js';

/** AWS's messages about a proxy are vague, but the request's audit record has the reason. */
export async function explainProxyError(
  failure: Error,
  advice: string | undefined,
  home: string | undefined,
): Promise<void> {
  const { reason, customKeyStoreId: id } = await findRefusal(failure, home);
  if (reason === undefined) return;
  const command = id && inlineSh`keyspan key-store trace ${id}`;
  const trace = command && `${command} shows the requests.`;
  const sentences = [`The reason: ${reason.replace(/\.$/, '')}.`, advice, trace];
  withHint(failure, sentences.filter(Boolean).join(' '));
}
