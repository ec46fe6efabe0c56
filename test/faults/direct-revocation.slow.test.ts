import { randomBytes } from 'node:crypto';
import { basename } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator, callLongRunning } from '../../src/installation/operator-client.js';
import type { HsmSession } from '../../src/client/client.js';
import { CKA, CKM, CKR } from '../../src/core/pkcs11.js';
import { P11_CALLS } from '../../src/protocol/p11/calls.js';
import { P11_DIALECT } from '../../src/protocol/p11/wire.js';
import { signal } from '../support/daemon/daemon-fixture.js';
import { DirectApplication } from '../support/pkcs11/direct-application.js';
import { P11Fixture, template } from '../support/pkcs11/p11-fixture.js';

const role = 'crypto-user';
const password = 'a-long-password';
const HMAC = { type: CKM.SHA256_HMAC, parameter: undefined };

let fixture: P11Fixture;
let admin: HsmSession;
let owner: HsmSession;

beforeAll(async () => {
  fixture = await P11Fixture.start({ hsms: 3 });
  const client = await fixture.daemon.client();
  const users = await callOperator(fixture.daemon.home, 'Credentials');
  admin = await client.session({ username: '', password: '', ...users.admin, role: 'admin' });
  owner = await client.session({ username: '', password: '', ...users.cryptoUser });
});
afterAll(() => fixture[Symbol.asyncDispose]());

interface Share {
  readonly key: string;
  readonly username: string;
  /** taken before the key was shared */
  readonly snapshot: string;
}

/** Shares a new key with a new user. */
async function shareKey(): Promise<Share> {
  const username = `bob${randomBytes(4).toString('hex')}`;
  await admin.createUser({ username, role, password });
  const { 'key-reference': key } = await owner.generateKey({
    spec: { type: 'generic-secret', length: 32 },
    key: { label: username, attributes: { sign: true } },
  });
  const { id: snapshot } = await callLongRunning(fixture.daemon.home, 'SnapshotTake', {});
  await owner.share({ key, username });
  return { key, username, snapshot };
}

/** Logs the user in, and asks the daemon for a direct connection to an HSM. */
async function permitFor({ username }: Share) {
  const pin = `${username}:${password}`;
  const { client, session } = await fixture.open({ offer: P11_DIALECT, pin });
  const [handle = 0] = await client.find(session, template({ [CKA.LABEL]: username }));
  const init = P11_CALLS.C_SignInit.id;
  const values = await client.call('C_DirectUse', [session, init, HMAC.type, handle]);
  const [socket = '', ticket = ''] = values.map((value) => value.trim());
  return { socket, ticket, handle, hsm: basename(socket, '.app') };
}

const REVOCATIONS: Record<string, (share: Share) => Promise<unknown>> = {
  'the key is unshared': ({ key, username }) => owner.unshare({ key, username }),
  'the key is deleted': ({ key }) => owner.deleteKey(key),
  'the key may no longer sign': ({ key }) =>
    owner.setAttribute({ key, name: 'sign', value: false }),
  'the user is deleted': ({ username }) => admin.deleteUser({ username, role }),
  'the password is changed': ({ username }) =>
    admin.changePassword({ username, role, password: 'another-password' }),
  'a snapshot is restored': ({ snapshot: id }) =>
    callLongRunning(fixture.daemon.home, 'SnapshotRestore', { id }),
};

test.each(Object.entries(REVOCATIONS))(
  'an HSM that hung while %s signs nothing for a direct connection afterwards',
  async (_, revoke) => {
    const { daemon } = fixture;
    await daemon.allActive();
    const share = await shareKey();
    const { socket, ticket, handle, hsm } = await permitFor(share);
    using application = new DirectApplication(socket, ticket);
    const sign = (): Promise<Buffer | number> =>
      application.run('C_Sign', HMAC, Buffer.from('an order'), { handle });
    expect(await sign()).toHaveLength(32);
    const { pid } = await daemon.hsm(hsm);
    signal(pid, 'SIGSTOP');
    let signing: Promise<Buffer | number>;
    try {
      await daemon.hsm(hsm, 'HUNG');
      await revoke(share);
      signing = sign();
    } finally {
      signal(pid, 'SIGCONT');
    }
    // the daemon restarts an HSM that may have outdated users, which ends the connection
    const outcome = await signing.catch(({ code }) => code);
    expect(outcome).toBeOneOf([CKR.FUNCTION_REJECTED, 'ECONNRESET', 'EPIPE']);
  },
);
