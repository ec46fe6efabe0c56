import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { neverRewound } from '../simulated-time.js';
import { AuditLog } from '../../../src/audit/audit-log.js';
import { Events } from '../../../src/audit/events.js';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import type { ClusterSession } from '../../../src/cluster/sessions/cluster-session.js';
import { createUser } from '../../../src/cluster/users/user-changes.js';
import type { Clock } from '../../../src/core/clock.js';
import type { HsmKeyId } from '../../../src/core/ids.js';
import { loadXksTls } from '../../../src/daemon/xks/tls.js';
import { XksServer } from '../../../src/aws/xks-proxy/server.js';
import { XksProxy } from '../../../src/aws/xks-proxy/proxy.js';
import { XksTenants, type TenantTerms } from '../../../src/aws/xks-proxy/tenants/tenants.js';
import { InstallationKey, Sealer } from '../../../src/store/sealed.js';
import { ClusterFixture } from '../cluster/cluster-fixture.js';
import { newCall } from '../cluster/parts-fixture.js';
import { silentLog } from '../silent-log.js';
import { XksCaller } from './xks-caller.js';

export const PASSWORD = 'a-password-of-it';

/** An XKS proxy and its server, on real HSMs. `alice` and `bob` are crypto-users. */
export class XksFixture implements AsyncDisposable {
  readonly #opened: (Disposable | AsyncDisposable)[] = [];
  hsms!: ClusterFixture;
  tenants!: XksTenants;
  proxy!: XksProxy;
  url = '';
  #admin!: ClusterSession;
  #ca = '';
  #audit = '';
  readonly sessions = new Map<string, ClusterSession>();

  static async start(hsms: number): Promise<XksFixture> {
    const fixture = new XksFixture();
    try {
      await fixture.#start(hsms);
      return fixture;
    } catch (error) {
      await fixture[Symbol.asyncDispose]();
      throw error;
    }
  }

  async #start(count: number): Promise<void> {
    this.hsms = this.#keep(await ClusterFixture.start(count));
    const { cluster, secrets, store, home } = this.hsms;
    this.#admin = await cluster.login(
      USERS.admin,
      await secrets.getPassword(cluster.id, USERS.admin),
    );
    for (const username of ['alice', 'bob']) await this.addUser(username);
    const sealer = new Sealer(new InstallationKey(randomBytes(32)));
    this.tenants = this.#keep(await XksTenants.open(store, sealer));
    const clock: Clock = {
      ...neverRewound(Date.now),
      real: Date.now,
      monotonic: () => performance.now(),
    };
    this.#audit = join(home.root, 'audit.jsonl');
    const audit = this.#keep(await AuditLog.open(home.root));
    const log = silentLog();
    const events = new Events(audit, clock);
    const parts = { tenants: this.tenants, cluster, secrets, clock, events, log };
    this.proxy = this.#keep(
      new XksProxy({ ...parts, findCluster: () => cluster, version: '1.2.3' }),
    );
    const tls = await loadXksTls({ bind: '127.0.0.1', names: [] }, secrets);
    const server = this.#keep(new XksServer({ proxy: this.proxy, tls, log }));
    this.url = await server.listen({ port: 0, host: '127.0.0.1' });
    this.#ca = readFileSync(home.customerCa, 'utf8');
  }

  #keep<T extends Disposable | AsyncDisposable>(one: T): T {
    this.#opened.push(one);
    return one;
  }

  /** Creates a crypto-user, and logs it in. */
  async addUser(username: string): Promise<ClusterSession> {
    await createUser(this.#admin, { username, role: 'crypto-user', password: PASSWORD });
    const session = await this.hsms.cluster.login(username, PASSWORD);
    this.sessions.set(username, session);
    return session;
  }

  /** Creates a credential, and a caller that uses it. */
  async caller(terms: Partial<TenantTerms> = {}): Promise<XksCaller> {
    const usual = { uriPath: '/kms/xks/v1', user: 'alice', password: Buffer.from(PASSWORD) };
    const { id, secret } = await this.tenants.create({ ...usual, ...terms }, Date.now());
    return this.createCaller(id, Buffer.from(secret).toString());
  }

  createCaller(id: string, secret: string): XksCaller {
    const caller = new XksCaller(this.url, { id, secret }, { ca: this.#ca });
    this.#keep(caller);
    return caller;
  }

  /** Imports an AES key whose value the test knows. */
  async importKey(
    label: string,
    value: Uint8Array,
    options: { readonly user?: string; readonly given?: Record<string, boolean> } = {},
  ): Promise<HsmKeyId> {
    const { user = 'alice', given = { encrypt: true, decrypt: true } } = options;
    const session = this.sessions.get(user);
    if (!session) throw new Error(`the user ${user} does not exist`);
    const flags = { private: true, modifiable: true, destroyable: true, ...given };
    const content = { kind: 'secret-key', type: 'aes', value } as const;
    const { objects } = this.hsms.cluster;
    const key = { label, given: flags, pkcs11: true };
    return await objects.createObject(session, key, { content }, newCall());
  }

  auditText(): string {
    return readFileSync(this.#audit, 'utf8');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const one of this.#opened.splice(0).reverse()) {
      if (Symbol.asyncDispose in one) await one[Symbol.asyncDispose]();
      else one[Symbol.dispose]();
    }
  }
}
