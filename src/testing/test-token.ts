import { randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { KeyspanError } from '../core/errors.js';
import type { Home } from '../core/system/home.js';
import { CliSession } from '../cloudhsm-client/cli/session.js';
import { OperatorTransport } from '../cloudhsm-client/cli/transport.js';
import { provideHomeModule } from '../installation/native/home-module.js';
import { callOperator } from '../installation/operator-client.js';

/** What a PKCS #11 application needs. */
export interface TestToken {
  /** the path of a module that reaches this installation, whatever the environment says */
  readonly module: string;
  readonly label: string;
  readonly slot: number;
  readonly pin: string;
}

/**
 * Creates a token that has no objects. CloudHSM has only one token, whose users each see their own
 * keys, so in its profiles this creates a crypto user.
 */
export async function createToken(
  home: Home,
  standard: TestToken,
  { ownModule }: { readonly ownModule?: boolean | undefined },
): Promise<{ readonly token: TestToken; readonly remove: () => Promise<unknown> }> {
  const [name, pin] = [`test_${randomBytes(6).toString('hex')}`, randomBytes(8).toString('hex')];
  if ((await callOperator(home, 'Status')).tokens) {
    const params = { label: name, pin, soPin: pin };
    const { slot, serial } = await callOperator(home, 'TokenCreate', params);
    const remove = async (): Promise<void> => {
      const { tokens } = await callOperator(home, 'TokenList');
      // a restore may have removed it
      if (tokens.some((one) => one.serial === serial))
        await callOperator(home, 'TokenDelete', { serial });
    };
    return { token: { ...standard, label: name, slot, pin }, remove };
  }
  const user = { username: name, role: 'crypto-user' } as const;
  await asAdmin(home, (admin) => admin.act('UserCreate', { ...user, password: pin }));
  // a home that cannot have a module of its own names the shared one
  const canCopy = ownModule && dirname(standard.module) === home.public;
  const module = canCopy ? await provideHomeModule(home, name) : standard.module;
  const remove = (): Promise<unknown> =>
    asAdmin(home, async (admin) => {
      if (canCopy) rmSync(module, { force: true });
      const { users } = await callOperator(home, 'UserList', {});
      if (users.some(({ username }) => username === name)) await admin.act('UserDelete', user);
    });
  return { token: { ...standard, module, pin: `${name}:${pin}` }, remove };
}

async function asAdmin<T>(home: Home, work: (admin: CliSession) => Promise<T>): Promise<T> {
  const { admin } = await callOperator(home, 'Credentials');
  if (!admin) throw new KeyspanError('KeyspanRefused', 'A token needs the default cluster.');
  const session = new CliSession(new OperatorTransport(home.root));
  try {
    await session.logIn({ username: admin.username, password: admin.password, role: 'admin' });
    return await work(session);
  } finally {
    await session.end();
  }
}
