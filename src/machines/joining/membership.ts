// A machine's own side of becoming a member.
import type { Secrets } from '../../cluster/records/secrets.js';
import type { KeyAndCertificate } from '../../cluster/trust/certificates.js';
import { joinParts } from '../../core/commit.js';
import { deadlineIn } from '../../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { isLoopback } from '../../core/network/server.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Store } from '../../store/store.js';
import { notAMember } from '../leases/read-lease.js';
import { createAuthority } from '../peers/certificates.js';
import { LeaderLink } from '../peers/leader-link.js';
import { Peers } from '../peers/peers.js';
import { MACHINE, type MachineRecord } from '../records/records.js';
import { Roster } from '../records/roster.js';
import { describeMachine, JOIN, unknownInvitation, type Application } from './admission.js';
import type { Invitation } from './invitation.js';
import type { SharedDirectory } from './shared-directory.js';

const AUTHORITY = 'machines';

/**
 * Finds this machine's record. In an installation without machines, it becomes the first.
 * @throws KeyspanError KeyspanConfig if it is not a member
 */
export async function loadMembership(
  application: Application,
  { store, secrets }: { readonly store: Store; readonly secrets: Secrets },
): Promise<{ record: MachineRecord; authority: KeyAndCertificate }> {
  const key = KEYSPACE.machineRecord(application.id);
  const { entries } = await store.range(KEYSPACE.machineRecords, { limit: 1 });
  if (entries.length === 0) {
    const value = MACHINE.encode(describeMachine(application, []));
    // the CA is new each time, and its absence keeps two machines from both being the first
    const old = await store.get(KEYSPACE.authority(AUTHORITY));
    const compares = [
      { key: KEYSPACE.authority(AUTHORITY), modRevision: old?.modRevision ?? null },
    ];
    const { writes } = secrets.newAuthority(AUTHORITY, createAuthority());
    await store.commit(
      joinParts({ compares, writes }, { compares: [], writes: [{ op: 'put', key, value }] }),
    );
  }
  const entry = await store.get(key);
  if (!entry) throw notAMember();
  return { record: MACHINE.decode(entry), authority: await secrets.authority(AUTHORITY) };
}

export interface JoinOptions {
  readonly store: Store;
  readonly invitation: Invitation;
  readonly application: Application;
  readonly shared: SharedDirectory;
  /** the host at which the others will look for this machine */
  readonly host: string;
  readonly version: string;
}

/**
 * Asks the leader to admit this machine. A refusal leaves the invitation unused.
 * @returns the installation key
 * @throws KeyspanError KeyspanConfig
 */
export async function joinInstallation(options: JoinOptions): Promise<Uint8Array> {
  const { store, invitation, application, shared, version } = options;
  if (invitation.installation !== store.id) {
    const message = 'The invitation is for another installation than the one at --store.';
    throw new KeyspanError('KeyspanConfig', message);
  }
  if (!(await store.get(KEYSPACE.invitation(invitation.id)))) throw unknownInvitation();
  shared.open(store.id, { mayCreate: false });
  await using roster = await Roster.open(store);
  requireReachable(options.host, roster);
  const { ca, cert, key } = invitation;
  using peers = new Peers({ ca, cert, key }, roster);
  using probe = shared.writeProbe();
  const request = { ...application, version, probe: probe.name };
  const deadline = deadlineIn(LIMITS.hsm_step_timeout_ms);
  return await new LeaderLink(peers, roster)
    .call(JOIN, request, deadline)
    .catch((error: unknown) => {
      throw isKeyspanError(error, 'KeyspanUnavailable') ? noLeader(error, roster) : error;
    });
}

function requireReachable(host: string, roster: Roster): void {
  const hosts = roster.present.flatMap(({ id }) => roster.presence(id)?.host ?? []);
  if (!isLoopback(host) || hosts.every(isLoopback)) return;
  const message = `The other machines cannot reach ${host}. Give an address with --advertise.`;
  throw new KeyspanError('KeyspanConfig', message);
}

function noLeader(cause: KeyspanError, roster: Roster): KeyspanError {
  const { host, port } = (roster.leader && roster.presence(roster.leader.machine)) ?? {};
  const advice =
    host === undefined
      ? 'Start one of the other machines.'
      : `Check that ${host}:${port} is open to this machine, and that the invitation is genuine.`;
  return new KeyspanError('KeyspanConfig', `${cause.message} ${advice}`, { cause });
}
