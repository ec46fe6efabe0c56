import { ServiceError } from '../../client/service-error.js';
import { KeyspanError } from '../../core/errors.js';
import { connectToCluster } from '../cluster-client.js';
import { readParams } from '../files/call-params.js';
import { withHint } from '../terminal/error-text.js';
import { EXIT, note, printJson } from '../terminal/output.js';
import type { CallerOptions } from '../caller.js';
import { suggestAction } from './action-help.js';

/** Calls one operation. Blobs are base64 in both directions, as in the AWS CLI. */
export async function call(
  options: CallerOptions & {
    readonly action: string;
    readonly params: string;
    readonly debug?: boolean;
  },
): Promise<number> {
  const params = readParams(options.action, options.params);
  const client = await connectToCluster(options, 'keyspan.v1.json');
  try {
    const { result, hsm } = await client.call(options.action, params);
    printJson(result);
    if (options.debug) note(`served by ${hsm ?? 'no HSM'} through ${client.endpoint ?? '-'}`);
    return EXIT.ok;
  } catch (error) {
    throw withHint(error, findHint(error, options.action));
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
