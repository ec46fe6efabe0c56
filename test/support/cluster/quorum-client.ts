import { callOperator } from '../../../src/installation/operator-client.js';
import type { OperatorAction, OperatorResults } from '../../../src/protocol/keyspan/operator.js';
import type { CliRole, QuorumService } from '../../../src/protocol/hsm/session.js';
import type { ListedUser } from '../../../src/protocol/hsm/session-results.js';
import type { DaemonFixture } from '../daemon/daemon-fixture.js';
import type { TokenSigner } from '../hsm/token-signer.js';

/** Bytes as encoded in JSON. */
type Base64 = string;

export interface WrittenToken {
  readonly hsm: string;
  readonly token: Base64;
}

export interface WrittenApproval {
  readonly data: Base64;
  readonly signatures: { username: string; role?: CliRole; signature: Base64 }[];
}

const base64 = (bytes: Uint8Array): Base64 => Buffer.from(bytes).toString('base64');
const fromBase64 = (text: Base64): Buffer => Buffer.from(text, 'base64');

/** Acts as HSM users on the operator socket, the way cloudhsm-cli does. */
export class QuorumClient {
  readonly daemon: DaemonFixture;

  constructor(daemon: DaemonFixture) {
    this.daemon = daemon;
  }

  ask<A extends OperatorAction>(action: A, params: object = {}): Promise<OperatorResults[A]> {
    return callOperator(this.daemon.home, action, params, 60_000);
  }

  async logIn(
    user: { username: string; role: CliRole; password: string },
    mfa?: readonly object[],
  ): Promise<string> {
    return (await this.ask('UserLogin', { ...user, ...(mfa && { mfa }) })).session;
  }

  async tokens(session: string, service: QuorumService): Promise<readonly WrittenToken[]> {
    const { tokens } = await this.ask('QuorumGenerate', { session, service });
    return tokens as unknown as WrittenToken[];
  }

  /** The tokens that a user must sign to log in. */
  async challenges(username: string, role: CliRole): Promise<readonly WrittenToken[]> {
    const { tokens } = await this.ask('UserMfaTokens', { username, role });
    return tokens as unknown as WrittenToken[];
  }

  /** Signs each token separately. */
  signEach(tokens: readonly WrittenToken[], signer: TokenSigner): object[] {
    return tokens.map(({ token }) => ({
      token,
      signature: base64(signer.sign(fromBase64(token))),
    }));
  }

  async register(
    session: string,
    signer: TokenSigner,
  ): Promise<OperatorResults['UserChangeQuorum']> {
    const tokens = this.signEach(await this.tokens(session, 'registration'), signer);
    return await this.ask('UserChangeQuorum', { session, publicKey: signer.pem, tokens });
  }

  /** One approval for the concatenated tokens of all HSMs, signed by the given users. */
  async approval(
    session: string,
    service: QuorumService,
    signers: Readonly<Record<string, TokenSigner>>,
  ): Promise<WrittenApproval> {
    const tokens = await this.tokens(session, service);
    return this.approve(Buffer.concat(tokens.map(({ token }) => fromBase64(token))), signers);
  }

  approve(data: Uint8Array, signers: Readonly<Record<string, TokenSigner>>): WrittenApproval {
    const signatures = Object.entries(signers).map(([username, signer]) => ({
      username,
      signature: base64(signer.sign(data)),
    }));
    return { data: base64(data), signatures };
  }

  async listed(name: string): Promise<ListedUser | undefined> {
    const { users } = await this.ask('UserList');
    return users.find(({ username }) => username === name);
  }

  /** Runs `work` while the given HSMs are stopped. */
  async without(away: readonly string[], work: () => Promise<void>): Promise<void> {
    for (const id of away) await this.ask('HsmStop', { id });
    for (const id of away) await this.daemon.hsm(id, 'STOPPED');
    await work();
    for (const id of away) await this.ask('HsmStart', { id });
    await this.daemon.allActive();
  }
}
