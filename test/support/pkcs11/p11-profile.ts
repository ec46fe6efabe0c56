import { mkdirSync, writeFileSync } from 'node:fs';
import { callOperator } from '../../../src/installation/operator-client.js';
import type { Profile } from '../../../src/protocol/p11/mechanism-table.js';
import { P11_DIALECT } from '../../../src/protocol/p11/wire.js';
import { DaemonFixture } from '../daemon/daemon-fixture.js';
import { P11Client } from './p11-client.js';

/** An application's read-write session, with the user logged in. */
export interface UserSession extends AsyncDisposable {
  readonly client: P11Client;
  readonly session: number;
}

/** A daemon with one HSM in a given profile, and a token that a user can log in to. */
export class ProfileFixture implements AsyncDisposable {
  readonly daemon = DaemonFixture.prepare();
  pin = 'token-pin-1234';

  async start(profile: Profile): Promise<void> {
    const { home } = this.daemon;
    mkdirSync(home.root, { recursive: true });
    writeFileSync(home.config, `pkcs11Profile: ${profile}\n`);
    await this.daemon.up({ hsms: 1 });
    if (profile === 'softhsm') {
      await callOperator(home, 'TokenCreate', { label: 'test', pin: this.pin, soPin: 'so-pin' });
      return;
    }
    const { cryptoUser } = await callOperator(home, 'Credentials');
    this.pin = `${cryptoUser?.username}:${cryptoUser?.password}`;
  }

  async logIn(): Promise<UserSession> {
    const client = await P11Client.connect(this.daemon.home.pkcs11Socket, { offer: P11_DIALECT });
    const [slot = 0] = await client.slots();
    const session = await client.open(slot);
    await client.login(session, this.pin);
    return { client, session, [Symbol.asyncDispose]: () => client.close() };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.daemon[Symbol.asyncDispose]();
  }
}
