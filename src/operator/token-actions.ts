import type { Events } from '../audit/events.js';
import type { Partition } from '../cluster/partitions/partition.js';
import { findTokenCluster } from '../cluster/partitions/token-cluster.js';
import type { RunningCluster } from '../cluster/running-cluster.js';
import type { ServedCluster } from '../cluster/served-cluster.js';
import { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { CKF } from '../core/pkcs11.js';
import { KeyedQueue } from '../core/tasks/keyed-queue.js';
import { TOKEN_LABEL_BYTES } from '../protocol/hsm/partition-frames.js';
import type { TokenStatus } from '../protocol/keyspan/operator.js';
import type { OperatorHandlers } from './server.js';

interface TokenActionsOptions<C extends ServedCluster = RunningCluster> {
  readonly clusters: () => readonly C[];
  readonly events: Pick<Events, 'operatorEvent'>;
}

/** The operator's changes of one token take turns, by its serial number. */
export const tokenTurns = new KeyedQueue();

/** The operator's actions on the tokens of the `softhsm` profile. */
export function tokenHandlers(options: TokenActionsOptions) {
  const { clusters, events } = options;
  return {
    TokenCreate: (params) => createToken(options, params),
    TokenList: async () => ({ tokens: listTokens(clusters()) }),
    TokenDelete: ({ serial }) =>
      tokenTurns.run(serial, async () => {
        const partition = requireToken(findTokenCluster(clusters())?.partitions.list(), serial);
        const status = describeToken(partition);
        await partition.delete();
        events.operatorEvent({ action: 'token delete', target: serial });
        return status;
      }),
  } satisfies Partial<OperatorHandlers>;
}

export async function createToken(
  { clusters, events }: TokenActionsOptions<ServedCluster>,
  { label, pin, soPin }: Parameters<OperatorHandlers['TokenCreate']>[0],
): Promise<TokenStatus> {
  const settings = {
    label: checkLabel(label),
    soPin: encodePin(soPin, 'SO PIN'),
    pin: pin === undefined ? undefined : encodePin(pin, 'PIN'),
  };
  const cluster = findTokenCluster(clusters());
  if (!cluster) throw new KeyspanError('KeyspanRefused', 'A token needs an active cluster.');
  const partition = await cluster.partitions.create(settings);
  events.operatorEvent({ action: 'token create', target: partition.serial });
  return describeToken(partition);
}

/** @throws KeyspanError KeyspanUsage */
export function requireToken<P extends Partition>(
  all: readonly P[] | undefined,
  serial: string,
): P {
  const partition = all?.find((one) => one.serial === serial);
  if (partition) return partition;
  throw new KeyspanError('KeyspanUsage', `No token has the serial number ${serial}.`);
}

export const listTokens = (clusters: readonly ServedCluster[]): TokenStatus[] =>
  findTokenCluster(clusters)?.partitions.list().map(describeToken) ?? [];

/** Lists the labels of a cluster's tokens, unless applications see them. */
export function listHiddenTokens(
  cluster: ServedCluster,
  clusters: readonly ServedCluster[],
  profile: string,
): string[] {
  if (profile === 'softhsm' && cluster === findTokenCluster(clusters)) return [];
  return cluster.partitions.list().flatMap(({ info }) => info?.label ?? []);
}

export const describeToken = ({
  serial,
  slot,
  info,
  objectCount,
  host,
  isAvailable,
  isLost,
  lostObjectCount,
}: Partition): TokenStatus => ({
  label: info?.label ?? '',
  serial,
  slot,
  hasPin: ((info?.flags ?? 0) & CKF.USER_PIN_INITIALIZED) !== 0,
  objects: objectCount,
  hsm: host ?? null,
  ...(!isAvailable && { isUnavailable: true }),
  ...(isLost && { isLost }),
  ...(lostObjectCount > 0 && { lostObjects: lostObjectCount }),
});

/** Validates a label and removes its trailing spaces, which PKCS #11 treats as padding. */
function checkLabel(label: string): string {
  if (Buffer.byteLength(label) <= TOKEN_LABEL_BYTES && !label.includes('\0')) {
    return label.replace(/ +$/, '');
  }
  const message = `A token's label must have at most ${TOKEN_LABEL_BYTES} bytes, and no NUL.`;
  throw new KeyspanError('KeyspanUsage', message);
}

export function encodePin(pin: string, name: string): Buffer {
  const bytes = Buffer.from(pin);
  const { partition_pin_min_bytes: min, partition_pin_max_bytes: max } = LIMITS;
  if (bytes.length >= min && bytes.length <= max) return bytes;
  throw new KeyspanError('KeyspanUsage', `A token's ${name} must have ${min} to ${max} bytes.`);
}
