import { afterAll, beforeAll } from 'vitest';
import type { KeyView } from '../../../src/cluster/keys/key-views.js';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import type { RunningCluster } from '../../../src/cluster/running-cluster.js';
import type { ClusterSession } from '../../../src/cluster/sessions/cluster-session.js';
import { createUser, deleteUser } from '../../../src/cluster/users/user-changes.js';
import { newCall } from '../../../src/core/call.js';
import { ClusterFixture } from './cluster-fixture.js';

export const CRYPTO_USER = { role: 'crypto-user', password: 'some-password' } as const;
export const AES = { spec: { type: 'aes', length: 32 } } as const;
export const EVERY_KEY = { filter: { attributes: {} }, limit: 100 };

export const getReference = ({ described }: KeyView): string => described['key-reference'];

/** A cluster with an admin's login, in which each test creates its own users. */
class UsersScene {
  fixture!: ClusterFixture;
  cluster!: RunningCluster;
  admin!: ClusterSession;
  #users = 0;

  /** Creates a crypto-user and logs it in. */
  async addUser(username = `user${(this.#users += 1)}`): Promise<ClusterSession> {
    await createUser(this.admin, { username, ...CRYPTO_USER });
    return await this.logIn({ username });
  }

  logIn({ username }: { readonly username: string }): Promise<ClusterSession> {
    return this.cluster.login(username, CRYPTO_USER.password);
  }

  deleteUser({ username }: ClusterSession): Promise<void> {
    return deleteUser(this.admin, { username, role: CRYPTO_USER.role });
  }

  generateKey(
    user: ClusterSession,
    options: { readonly share?: readonly string[]; readonly isSession?: boolean } = {},
  ): Promise<KeyView> {
    const what = { key: { label: 'key', given: {} }, fields: { ...AES, ...options } };
    return this.cluster.keys.create(user, 'key-generate', what, newCall());
  }

  async countKeys(user: ClusterSession): Promise<number> {
    return (await this.cluster.keys.find(user, EVERY_KEY, newCall())).total;
  }
}

export function useUsersScene(hsms: number): UsersScene {
  const scene = new UsersScene();
  beforeAll(async () => {
    scene.fixture = await ClusterFixture.start(hsms, { repairsPeriodically: false });
    const { cluster, secrets } = scene.fixture;
    scene.cluster = cluster;
    const password = await secrets.getPassword(cluster.id, USERS.admin);
    scene.admin = await cluster.login(USERS.admin, password);
  });
  afterAll(() => scene.fixture?.[Symbol.asyncDispose]());
  return scene;
}
