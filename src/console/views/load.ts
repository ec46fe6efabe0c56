import { rootArn } from '../../core/arn.js';
import type { Call } from '../../core/call.js';
import type { HsmId } from '../../core/ids.js';
import { LOCAL_ORIGIN } from '../../aws/endpoint/service.js';
import { LoadGenerator, newLoadCall } from '../../operator/load-generator.js';
import { parsePrincipal } from '../../auth/principal.js';
import type { CONSOLE_ACTIONS } from '../../protocol/keyspan/console-actions.js';
import type { Infer } from '../../protocol/schema.js';
import type { ConsoleParts } from './console-parts.js';
import { readVpcEndpoint } from '../../auth/request-origin.js';

const BYTES = 32;

/**
 * Starts generated load as the root of the key's account. One request is sent first, which reports
 * an unsuitable key to the operator and reveals the cluster that serves it.
 * @throws KeyspanError that request's error
 */
export async function startLoad(
  { config, kms, hsms: { clusters, ...own } }: ConsoleParts,
  { key: given, rate, seconds }: Infer<typeof CONSOLE_ACTIONS.LoadStart.request>,
): Promise<LoadGenerator> {
  const found =
    given === undefined ? undefined : kms.inventory.find(kms.inventory.toReference(given), {}, own);
  const [{ account, region }, key] = [found ?? own, found?.arn];
  const origin = { ...LOCAL_ORIGIN, vpcEndpoint: readVpcEndpoint({ ...config, ...own }) };
  const caller = { principal: parsePrincipal(rootArn(account)), region, origin };
  const action = key === undefined ? 'GenerateRandom' : 'Encrypt';
  const Plaintext = Buffer.alloc(BYTES).toString('base64');
  const params = key === undefined ? { NumberOfBytes: BYTES } : { KeyId: key, Plaintext };
  const send = (call: Call): Promise<unknown> =>
    kms.perform(action, params, 'json', caller, call, 'load');
  const first = newLoadCall();
  await send(first);
  const cluster = clusters.withHsm(first.servedBy ?? '');
  const hsms = (): HsmId[] =>
    cluster?.members.filter((one) => one.channel).map(({ id }) => id) ?? [];
  return new LoadGenerator({ action, key, cluster: cluster?.id, rate, seconds, send, hsms });
}
