// A small model of a cluster, and the real cluster that must agree with it.
import { expect } from 'vitest';
import type { Member } from '../../../src/cluster/records/member.js';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import type { RunningCluster } from '../../../src/cluster/running-cluster.js';
import type { ClusterSession } from '../../../src/cluster/sessions/cluster-session.js';
import { createUser } from '../../../src/cluster/users/user-changes.js';
import { ClusterUsers } from '../../../src/cluster/users/cluster-users.js';
import type { KeyspanError } from '../../../src/core/errors.js';
import type { BackupId, HsmId, HsmKeyId } from '../../../src/core/ids.js';
import { eventually } from '../daemon/daemon-fixture.js';
import { newCall, PartsFixture } from './parts-fixture.js';

export const OWNERS = ['alice', 'bob'] as const;
export type Owner = (typeof OWNERS)[number];

export interface ModelKey {
  readonly id: HsmKeyId;
  readonly reference: string;
  readonly owner: Owner;
  /** Ed25519 is deterministic, so every copy of the key gives this signature */
  readonly signature: string;
  /** whether the other owner may use it */
  isShared: boolean;
  isDeleted: boolean;
  /** how often it has been shared or unshared */
  changes: number;
}

/** What a backup preserves. */
export interface Contents {
  readonly keys: ModelKey[];
  /** the crypto-users besides the owners */
  readonly guests: Set<string>;
}

export interface Model extends Contents {
  running: HsmId[];
  killed: HsmId[];
  /** oldest first */
  readonly backups: { readonly id: BackupId; readonly contents: Contents }[];
}

export const toUser = (username: string) =>
  ({ username, role: 'crypto-user', password: `the-password-of-${username}` }) as const;

type Sessions = Record<Owner, ClusterSession>;

export async function logInOwners(cluster: RunningCluster): Promise<Sessions> {
  const logIn = (owner: Owner) => cluster.login(owner, toUser(owner).password);
  return { alice: await logIn('alice'), bob: await logIn('bob') };
}

/** @returns the signature, or the code of the refusal */
export function trySigning(
  session: ClusterSession,
  keyId: HsmKeyId,
  entry?: HsmId,
): Promise<string> {
  const mechanism = { name: 'ed25519' } as const;
  const fields = { keyId, mechanism, data: Buffer.from('data'), digested: false };
  return session.run('sign', fields, { ...newCall(), ...(entry && { entry }) }, keyId).then(
    ({ signature }) => Buffer.from(signature).toString('hex'),
    (error: unknown) => (error as KeyspanError).code,
  );
}

/** The default cluster with real HSM processes. Its sessions last through all changes. */
export class RealCluster implements AsyncDisposable {
  readonly fixture: PartsFixture;
  readonly cluster: RunningCluster;
  readonly admin: ClusterSession;
  readonly sessions: Sessions;

  private constructor(fixture: PartsFixture, admin: ClusterSession, sessions: Sessions) {
    this.fixture = fixture;
    this.cluster = fixture.own;
    this.admin = admin;
    this.sessions = sessions;
  }

  static async start(): Promise<RealCluster> {
    const fixture = await PartsFixture.start(['--hsms', '2']);
    const { own, secrets } = fixture;
    const admin = await own.login(USERS.admin, await secrets.getPassword(own.id, USERS.admin));
    for (const owner of OWNERS) await createUser(admin, toUser(owner));
    return new RealCluster(fixture, admin, await logInOwners(own));
  }

  /** Adds an HSM as the CloudHSM API does, and waits until it is active. */
  async createHsm(cluster: RunningCluster): Promise<Member> {
    const { id } = await this.fixture.parts.control.createHsm(cluster, `${cluster.record.region}a`);
    return await cluster.membership.waitUntilActive(id);
  }

  /** Deletes an HSM as the CloudHSM API does, and waits until it is gone. */
  async deleteHsm(cluster: RunningCluster, id: HsmId): Promise<void> {
    const member = cluster.member(id);
    await this.fixture.parts.control.deleteHsm(cluster, member);
    await until(() => !cluster.members.includes(member), 'the HSM is gone');
  }

  async kill(id: HsmId): Promise<void> {
    await this.waitForCopies();
    await this.cluster.setIntent(id, 'kill');
    await until(() => this.cluster.member(id).supervisor.state === 'KILLED', 'the HSM is killed');
  }

  async restart(id: HsmId): Promise<void> {
    await this.cluster.setIntent(id, 'run');
    await this.cluster.membership.waitUntilActive(id);
  }

  /** A key survives the loss of one HSM. Before the next loss, its third copy must be in place. */
  async waitForCopies(): Promise<void> {
    const { members, missingCopies } = this.cluster;
    const isWhole = ({ id, channel }: Member): boolean =>
      !channel || missingCopies.keysMissingOn(id).length === 0;
    await until(() => members.every(isWhole), 'the active HSMs have all keys');
  }

  /** Checks a cluster's users, and who can sign with each key through each active HSM. */
  async expectContents(contents: Contents, cluster = this.cluster, sessions = this.sessions) {
    const listed = await new ClusterUsers({ cluster, secrets: this.fixture.secrets }).userList();
    const guests = listed.filter(({ username }) => username.startsWith('guest'));
    expect(guests.map((user) => `${user.username} ${user['cluster-coverage']}`).sort()).toEqual(
      [...contents.guests].map((username) => `${username} full`).sort(),
    );
    for (const { id: hsm } of cluster.members.filter(({ channel }) => channel)) {
      for (const key of contents.keys) {
        for (const user of OWNERS) {
          const mayUse = !key.isDeleted && (key.owner === user || key.isShared);
          const outcome = await trySigning(sessions[user], key.id, hsm);
          expect(outcome, `${user} signs with ${key.reference}`).toBe(
            mayUse ? key.signature : 'HsmKeyNotFound',
          );
        }
      }
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.fixture[Symbol.asyncDispose]();
  }
}

const until = (isSo: () => boolean, what: string): Promise<true> =>
  eventually(async () => (isSo() ? true : undefined), what);
