import { rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { ServiceError } from '../client/service-error.js';
import { generatePassword } from '../core/cryptography/generated-password.js';
import { KeyspanError } from '../core/errors.js';
import type { Home } from '../core/home-paths.js';
import { newTestName } from '../core/ids.js';
import { CliSession, type Credentials } from '../cloudhsm-client/cli/session.js';
import { OperatorTransport } from '../cloudhsm-client/cli/transport.js';
import { provideHomeModule } from '../native-files/home-module.js';
import { callOperator } from '../installation/operator-client.js';

/** The values that a PKCS #11 application needs to log in to a token. */
export interface TestToken {
  /**
   * the path of a PKCS #11 module that connects to this installation, regardless of environment
   * variables
   */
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
  const [name, pin] = [newTestName(), generatePassword(19)];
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
  const remove = async (): Promise<void> => {
    if (canCopy) rmSync(module, { force: true });
    const { users } = await callOperator(home, 'UserList', {});
    if (!users.some(({ username }) => username === name)) return;
    await asUser(home, { ...user, password: pin }, deleteOwnKeys).catch(ignoreRefusal);
    await asAdmin(home, (admin) => admin.act('UserDelete', user)).catch(ignoreRefusal);
  };
  return { token: { ...standard, module, pin: `${name}:${pin}` }, remove };
}

/** As in CloudHSM, a user stays if it owns a key that cannot be deleted. No other test uses it. */
function ignoreRefusal(error: unknown): void {
  if (!(error instanceof ServiceError)) throw error;
}

async function deleteOwnKeys(session: CliSession): Promise<void> {
  const owner = session.login?.username;
  for (let after: string | undefined, more = true; more;) {
    const page = await session.act('KeyFind', { after, verbose: true, availabilityCheck: false });
    for (const key of page.keys) {
      after = key['key-reference'];
      const owners = 'key-info' in key ? key['key-info']['key-owners'] : [];
      if (owners.some(({ username }) => username === owner))
        await session.act('KeyDelete', { key: after }).catch(ignoreRefusal);
    }
    ({ more } = page);
  }
}

async function asAdmin<T>(home: Home, work: (admin: CliSession) => Promise<T>): Promise<T> {
  const { admin } = await callOperator(home, 'Credentials');
  if (!admin) {
    const message =
      "A token needs the default cluster, and its admin's password in `keyspan credentials`.";
    throw new KeyspanError('KeyspanRefused', message);
  }
  const { username, password } = admin;
  return await asUser(home, { username, password, role: 'admin' }, work);
}

async function asUser<T>(
  home: Home,
  user: Credentials,
  work: (session: CliSession) => Promise<T>,
): Promise<T> {
  const session = new CliSession(new OperatorTransport(home.root));
  try {
    await session.logIn(user);
    return await work(session);
  } finally {
    await session.end();
  }
}
