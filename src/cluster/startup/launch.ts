import { join } from 'node:path';
import { locateRuntime } from '../../core/files/runtime-folder.js';
import { hsmAuditPath, isEphemeral, locateWitness, type Home } from '../../core/home-paths.js';
import { newBootId, type HsmId } from '../../core/ids.js';
import { requireHomeInPlace } from '../../core/files/home-guard.js';
import type { Launch } from '../../protocol/hsm-launch.js';
import type { FaultInjector } from '../fault-injector.js';
import { getFamily, type ClusterRecord } from '../records/cluster.js';
import type { Member } from '../records/member.js';
import type { Secrets } from '../records/secrets.js';

/** The parts of a cluster that determine how its HSM processes are launched. */
interface LaunchingCluster {
  readonly record: ClusterRecord;
  readonly faults: FaultInjector | undefined;
}

export const getHsmSocket = (home: Home, hsm: HsmId): string =>
  join(locateRuntime(home).runtime, `${hsm}.sock`);

/** Collects the paths, PINs and settings for one start of an HSM's process. */
export async function prepareLaunch(
  cluster: LaunchingCluster,
  member: Pick<Member, 'id' | 'record'>,
  { home, secrets }: { readonly home: Home; readonly secrets: Secrets },
): Promise<Launch> {
  const { soPin, userPin } = await secrets.pins(cluster.record.id, member.id);
  requireHomeInPlace();
  const { founder, founded, origin } = cluster.record;
  const makesCsr = member.id === founder && !founded && origin !== 'installation';
  return {
    hsm: member.id,
    cluster: getFamily(cluster.record),
    boot: newBootId(),
    directory: join(home.hsms, member.id),
    socket: getHsmSocket(home, member.id),
    log: join(home.logs, `${member.id}.log`),
    audit: hsmAuditPath(home, member.id),
    witness: locateWitness(home),
    serial: member.record.serial,
    flushes: !isEphemeral(home),
    ...(makesCsr && { makesCsr }),
    ...(cluster.record.mode === 'FIPS' && { fips: true }),
    ...(cluster.faults && { faults: cluster.faults.takeNext() }),
    soPin: soPin.toString('base64'),
    userPin: userPin.toString('base64'),
  };
}
