import { ServiceError } from '../../client/service-error.js';
import { KeyspanError } from '../../core/errors.js';
import type { KmsAction } from '../../protocol/aws/kms.js';
import { connectToCluster } from '../cluster-client.js';
import { readParams } from '../files/call-params.js';
import { withHint } from '../terminal/error-text.js';
import { EXIT, note, printJson } from '../terminal/output.js';
import type { CallerOptions } from '../caller.js';
import { suggestAction } from './action-help.js';
import { callKms } from './key-verbs.js';

interface CallOptions extends CallerOptions {
  readonly action: string;
  readonly params: string;
  readonly debug?: boolean;
  readonly region?: string;
}

/** Calls one operation. Blobs are base64 in both directions, as in the AWS CLI. */
export async function call(options: CallOptions): Promise<number> {
  const { action, region } = options;
  const params = readParams(action, options.params);
  try {
    // an HSM's address belongs to one region, but the operator's socket reaches them all
    if (region === undefined) await callThroughHsm(options, params);
    else printJson(await callKms(options, action as KmsAction, params));
    return EXIT.ok;
  } catch (error) {
    throw withHint(error, findHint(error, action));
  }
}

async function callThroughHsm(
  options: CallOptions,
  params: Record<string, unknown>,
): Promise<void> {
  const client = await connectToCluster(options, 'keyspan.v1.json');
  try {
    const { result, hsm } = await client.call(options.action, params);
    printJson(result);
    if (options.debug) note(`served by ${hsm ?? 'no HSM'} through ${client.endpoint ?? '-'}`);
  } finally {
    await client.close();
  }
}

function findHint(error: unknown, action: string): string | undefined {
  if (!(error instanceof ServiceError || error instanceof KeyspanError)) return undefined;
  if (error.code === 'UnknownOperationException') return suggestAction(action);
  const isInvalid = ['ValidationException', 'SerializationException'].includes(error.code);
  return isInvalid ? `\`keyspan call ${action} --help\` lists its fields.` : undefined;
}
