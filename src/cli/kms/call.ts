import { connectToCluster } from '../cluster-client.js';
import { readParams } from '../files/call-params.js';
import { EXIT, note, printJson } from '../terminal/output.js';
import type { CallerOptions } from '../caller.js';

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
  } finally {
    await client.close();
  }
}
