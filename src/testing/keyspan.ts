import { randomInt } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { APPLICATION } from '../core/faults/application-faults.js';
import { isUsedUp } from '../core/faults/fault-rules.js';
import { callOperator, callLongRunning } from '../installation/operator-client.js';
import { orderEndpoints } from '../installation/cluster-client.js';
import { readVariables } from '../installation/client-variables.js';
import type { JceClient } from '../cloudhsm-client/jce-client.js';
import { homeModuleVariables } from '../native-files/home-module.js';
import { KeyspanClient, type Credentials } from '../client/client.js';
import {
  credentialVariables,
  findDrillKey,
  findKitKey,
  readCertificateVariables,
  readRoleVariables,
  replaceCaller,
} from '../installation/role-variables.js';
import { parseArn, rootArn } from '../core/arn.js';
import { KeyspanError } from '../core/errors.js';
import { isHsmId, newSecretAccessKey, newTestAccountKeyId } from '../core/ids.js';
import type { Home } from '../core/home-paths.js';
import type {
  InstallationStatus,
  SeedResult,
  OperatorResults,
} from '../protocol/keyspan/operator.js';
import type { TestRequest } from '../protocol/keyspan/test-actions.js';
import { buildFault, type FaultSettings } from '../core/faults/fault-settings.js';
import { sendSeed } from './seed-request.js';
import { SimulatedClock } from './simulated-clock.js';
import { InstallationSnapshot } from './installation-snapshot.js';
import { listActiveHsms, TestHsm } from './test-hsm.js';
import { TestScope, type Runner, type TestKind } from './test-scope.js';
import { createToken, type TestToken } from './test-token.js';
import { note } from '../terminal/output.js';
import { listRestoreWarnings } from '../terminal/restore-warnings.js';
import { describeFailure } from './failure-text.js';
import { findJestTest, type JestTest } from './jest-test.js';
import { warnOfUnwatched } from './unwatched-runner.js';

/** The configuration for an AWS SDK client: `new KMSClient(keyspan.aws)`. */
export interface AwsAccess {
  readonly endpoint: string;
  readonly region: string;
  // unlike `Credentials`, the SDK's type does not allow an explicit `undefined` as the token
  readonly credentials: {
    readonly accessKeyId: string;
    readonly secretAccessKey: string;
    readonly sessionToken?: string;
  };
  /** makes the client trust the installation's CA. Present only if the option `tls` is set */
  readonly requestHandler?: { readonly httpsAgent: { readonly ca: string } };
}

/**
 * An AWS account and credentials for it. `keyspan.account()` returns the root user's credentials,
 * and `as()` returns those of a role or user.
 */
export interface TestAccount {
  /** twelve digits */
  readonly id: string;
  readonly aws: AwsAccess;
  /** environment variables for programs that use this account */
  readonly env: Readonly<Record<string, string>>;
  /** like `Keyspan.as`, for a role or user of this account */
  readonly as: (who: string) => Promise<TestAccount>;
}

/** A fault to inject. Set exactly one of `call`, `action` and `hsm` to choose its target. */
export interface TestFault extends Partial<FaultSettings> {
  /** lets the test pass even if the fault never fires */
  readonly optional?: boolean;
}

const OWN_INSTALLATION =
  'To avoid the wait, give this file a separate installation, with startKeyspan.';

interface Found {
  readonly root: Credentials;
  readonly status: InstallationStatus;
  readonly env: Readonly<Record<string, string>>;
}

/**
 * Controls a running installation. You get this object from `startKeyspan`, `connectKeyspan` or
 * `beginTest`.
 */
export class Keyspan implements AsyncDisposable {
  /** the installation's directory, for `keyspan --home` */
  readonly home: string;
  /** the AWS SDK configuration for the account's root */
  readonly aws: AwsAccess;
  /** the installation's account, twelve digits */
  readonly accountId: string;
  /** where the installation listens */
  readonly endpoints: InstallationStatus['endpoints'];
  /** the variables for AWS clients and PKCS #11 applications, as `keyspan env` prints them */
  readonly env: Readonly<Record<string, string>>;
  /** the installation's PKCS #11 module, and its first token */
  readonly pkcs11: TestToken;
  readonly clock: SimulatedClock;
  /** @internal */
  readonly seedWarnings: string[] = [];
  readonly #found: Found;
  readonly #test: TestScope | undefined;
  readonly #home: Home;
  readonly #end: (() => Promise<void>) | undefined;
  readonly #clients: KeyspanClient[] = [];
  #jce: Promise<JceClient> | undefined;
  #jest: JestTest | undefined;

  private constructor(home: Home, found: Found, end?: () => Promise<void>, test?: TestScope) {
    const { status, env } = found;
    const ca = env['AWS_CA_BUNDLE'];
    this.home = home.root;
    this.accountId = status.account;
    this.endpoints = status.endpoints;
    this.env = env;
    this.aws = {
      endpoint: env['AWS_ENDPOINT_URL'] ?? status.endpoints.aws,
      region: status.region,
      credentials: found.root,
      ...(ca && { requestHandler: { httpsAgent: { ca: readFileSync(ca, 'utf8') } } }),
    };
    this.pkcs11 = {
      module: env['KEYSPAN_PKCS11_MODULE'] ?? '',
      label: env['KEYSPAN_P11_TOKEN'] ?? '',
      slot: Number(env['KEYSPAN_P11_SLOT'] ?? 0),
      pin: env['KEYSPAN_P11_PIN'] ?? '',
    };
    this.clock = new SimulatedClock(home, () => this.#beforeClockMoves());
    this.#found = found;
    this.#test = test;
    this.#home = home;
    this.#end = end;
  }

  /**
   * Connects to a running installation.
   * @param end what `stop` does after it has closed the clients
   * @param added more variables for `env`
   * @throws the errors of `callOperator`
   * @internal
   */
  static async at(
    home: Home,
    end?: () => Promise<void>,
    added: Readonly<Record<string, string>> = {},
  ): Promise<Keyspan> {
    const { status, variables, root } = await readVariables(home);
    const env = { ...variables, ...(await homeModuleVariables(home)), ...added };
    return new Keyspan(home, { status, env, root: (await findKitKey(home)) ?? root }, end);
  }

  /**
   * Returns the installation with the variables that a kit's engine has chosen for it.
   * @internal
   */
  withVariables(env: Found['env']): Keyspan {
    return new Keyspan(this.#home, { ...this.#found, env }, this.#end);
  }

  /**
   * Returns a `Keyspan` object for one test. Calling `stop` on that object ends the test: it clears
   * the test's faults, brings HSMs back up, resets the clock, and deletes the test's tokens and
   * snapshots. Some methods, such as `kill`, would disturb other tests. These methods first wait
   * until the tests running in other processes have ended. In Jest, `stop` also adds `refusals` to
   * a failed test's errors.
   */
  async beginTest(name: string): Promise<Keyspan> {
    const jest = findJestTest();
    const runner = { pid: process.pid, wayOut: OWN_INSTALLATION };
    if (!jest) return await this.beginTestOf(runner, name);
    const test = await jest.begin((waiting) => this.beginTestOf({ ...runner, ...waiting }, name));
    test.#jest = jest;
    return test;
  }

  /** @internal */
  async beginTestOf(runner: Runner, name: string, kind: TestKind = {}): Promise<Keyspan> {
    const test = await TestScope.begin(this.#home, { ...kind, name }, runner);
    test.defer(async () => test.warn(warnOfUnwatched(runner.pid, this.env)));
    return new Keyspan(this.#home, this.#found, undefined, test);
  }

  /**
   * Describes each call that Keyspan has refused since `beginTest`, and why. Returns an empty
   * string if there were none.
   */
  async refusals(): Promise<string> {
    return await this.refusalsDuring('this test');
  }

  /**
   * Lists the AWS and WebSocket requests since `beginTest`, oldest first. With several workers or
   * concurrent tests, it lists only the requests of the accounts that the test has from `account`.
   * @throws KeyspanError KeyspanUsage if the test then has no account
   * @throws KeyspanError KeyspanRefused if the test has sent too many requests
   */
  async requests(): Promise<TestRequest[]> {
    return await this.#requireTest().listRequests();
  }

  /** @internal */
  async refusalsDuring(subject: string): Promise<string> {
    return await this.#requireTest().describeRefusals(subject);
  }

  /** @internal */
  async setDefaultAccount(id: string | undefined): Promise<void> {
    await this.#requireTest().setDefaultAccount(id);
  }

  /** Takes a snapshot, which is restored when the current test (see `beginTest`) ends. */
  async restoreAfterTest(): Promise<void> {
    const test = this.#requireTest();
    const snapshot = await this.snapshot();
    await test.deferStep({ restoreSnapshot: snapshot.id });
  }

  /**
   * Gives a test an empty PKCS #11 token. In the `softhsm` profile this creates a token, and in the
   * other profiles it creates a crypto user. Only one crypto user at a time can log in through a
   * module. To use several at once, set `ownModule` to get a separate copy of the module.
   */
  async token(options: { readonly ownModule?: boolean | undefined } = {}): Promise<TestToken> {
    this.#test?.requireRunning();
    const { token, remove } = await createToken(this.#home, this.pkcs11, options);
    this.#test?.defer(remove);
    return token;
  }

  /**
   * Selects an HSM, to take it down and bring it back.
   * @param name the HSM's id, or the letter of its zone, such as `a`
   */
  hsm(name: string): TestHsm {
    return new TestHsm(this.#home, name, async (change) => {
      await this.#beforeHsmsChange();
      await this.#test?.requiredFaults.noteChange(change);
    });
  }

  /**
   * Injects a fault, which by default fires once, before the next matching call. Examples: `fault({
   * call: 'C_Sign', error: 'CKR_SESSION_HANDLE_INVALID' })`, `fault({ action: 'kms:Decrypt', error:
   * 'ThrottlingException' })` or `fault({ hsm: 'a', operation: 'encrypt', crash: true })`.
   * On an object from `beginTest`, the fault must fire before the test ends, unless it is
   * `optional` or you call `clearFaults`.
   */
  async fault(fault: TestFault): Promise<void> {
    const findId = async (name: string): Promise<string> =>
      isHsmId(name) ? name : (await this.hsm(name).status()).id;
    const { hsm, rule } = await buildFault({ when: 'before', nth: 1, times: 1, ...fault }, findId);
    const test = this.#test?.id;
    await this.#test?.claim();
    if (fault.hsm !== undefined) await this.#beforeHsmsChange();
    await this.#test?.deferOnce('faults', async () => ({ clearFaults: true }));
    const isOptional = fault.optional;
    await callOperator(this.#home, 'FaultAdd', { hsm, rule: { ...rule, test, isOptional } });
    if (!isOptional) this.#test?.requiredFaults.noteAdded();
  }

  /**
   * Lists the faults, and counts in `fired` how often each has fired. Only a fault for a `call` or
   * an `action` stays in the list when it is used up.
   */
  async faults(): Promise<OperatorResults['FaultList']['faults']> {
    const { faults } = await callOperator(this.#home, 'FaultList');
    return faults.filter((fault) => fault.hsm === APPLICATION || !isUsedUp(fault));
  }

  /** Removes all faults. */
  async clearFaults(): Promise<void> {
    await this.#test?.claim();
    await callOperator(this.#home, 'FaultClear');
    this.#test?.requiredFaults.noteCleared();
  }

  /**
   * Connects a client as the account's root user, or with `credentials` if you pass them. `stop`
   * closes the client.
   */
  async client(credentials: Credentials = this.aws.credentials): Promise<KeyspanClient> {
    const client = await KeyspanClient.connect({
      endpoints: orderEndpoints(await callOperator(this.#home, 'Status')),
      ca: readFileSync(this.#home.customerCa, 'utf8'),
      credentials,
    });
    this.#clients.push(client);
    return client;
  }

  /**
   * The system properties with which a JVM's JCE provider connects and logs in. They are valid
   * until `stop`.
   * @throws KeyspanError KeyspanUsage if there is no default cluster
   */
  async jceProperties(): Promise<Readonly<Record<string, string>>> {
    const { openJceClient } = await import('../cloudhsm-client/jce-client.js');
    return (await (this.#jce ??= openJceClient(this.#home))).properties;
  }

  /**
   * Creates a separate account for a test or a worker. No other account can see its keys. The
   * client certificates of a test's account are deleted when the test ends.
   */
  async account(): Promise<TestAccount> {
    const id = String(randomInt(1e11, 1e12));
    const credentials = {
      accessKeyId: newTestAccountKeyId(),
      secretAccessKey: newSecretAccessKey(),
    };
    const accessKey = { id: credentials.accessKeyId, secret: credentials.secretAccessKey };
    await this.seed({ accounts: { [id]: { accessKeys: [accessKey] } } });
    await this.#test?.addAccount(id);
    const key = { caller: rootArn(id), accessKeyId: credentials.accessKeyId };
    const removeCertificates = { account: id, accessKeyId: key.accessKeyId };
    await this.#test?.deferStep({ removeCertificates });
    const certificate = await readCertificateVariables(this.#home, key);
    const env = replaceCaller(this.env, { ...credentialVariables(credentials), ...certificate });
    return this.#toAccount(id, (await findDrillKey(this.#home, id)) ?? credentials, env);
  }

  /**
   * Returns the settings that make a client act as an IAM role or user: `new KMSClient((await
   * keyspan.as('role/backend')).aws)`. The role's trust policy is ignored.
   * @param who `role/NAME`, a user's name, or an ARN
   * @param account the account that contains the role or user
   */
  async as(who: string, account: string = this.accountId): Promise<TestAccount> {
    const env = replaceCaller(this.env, await readRoleVariables(this.#home, who, account));
    const { AWS_ACCESS_KEY_ID: accessKeyId = '', AWS_SESSION_TOKEN: sessionToken } = env;
    const secretAccessKey = env['AWS_SECRET_ACCESS_KEY'] ?? '';
    const credentials = { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
    return this.#toAccount(parseArn(who)?.account ?? account, credentials, env);
  }

  /**
   * Applies a seed on top of the earlier ones. It creates what is missing, and sets its values
   * even if a test has changed them. Existing entries keep the fields that it omits.
   * @param seed the path of a seed file (docs/guides/seeds.md), or its content
   */
  async seed(seed: string | object): Promise<void> {
    this.warnOfSeed(await sendSeed(this.#home, seed, 'override'));
  }

  /**
   * Takes a snapshot that you can pass to `restore`. It contains keys, policies, IAM users, HSM
   * users with their keys, and the simulated time.
   * @throws KeyspanError KeyspanRefused if there are too many snapshots
   */
  async snapshot(): Promise<InstallationSnapshot> {
    // a restore would undo what other processes' tests do from now on
    await this.#test?.claim();
    const { id } = await callLongRunning(this.#home, 'SnapshotTake', {});
    await this.#test?.deferStep({ deleteSnapshot: id });
    return new InstallationSnapshot(this.#home, id);
  }

  /** Restores what a snapshot contains. Keys that were destroyed in the meantime work again. */
  async restore(snapshot: Pick<InstallationSnapshot, 'id'>): Promise<void> {
    await this.#test?.claim();
    const restored = await callLongRunning(this.#home, 'SnapshotRestore', { id: snapshot.id });
    for (const warning of listRestoreWarnings(restored)) {
      if (this.#test) this.#test.warn(warning);
      else note(warning);
    }
  }

  /**
   * Closes the clients. On an object from `beginTest`, `stop` also ends the test. On an object from
   * `startKeyspan`, `stop` also stops the installation.
   * @param outcome set `passed` to false if the test has failed or was skipped. Its faults then
   * need not have fired. Set `failure` to the error of a test that has failed, so that a drill sees
   * it even if the runner repeats the test. In Jest's `afterEach`, `stop` finds both out by itself
   * @throws KeyspanError KeyspanFaultNotFired if a test's fault never fired. The test has then
   * ended all the same
   * @throws KeyspanError KeyspanAccountBypassed if a test has left its `account` for the shared one
   */
  async stop(
    outcome: { readonly passed?: boolean | undefined; readonly failure?: unknown } = {},
  ): Promise<void> {
    const thrown = outcome.failure ?? this.#jest?.failure;
    const failure = thrown === undefined ? undefined : describeFailure(thrown);
    const passed = outcome.passed !== false && failure === undefined && !this.#jest?.hasFailed;
    await this.#jest?.explainFailure(() => this.refusals());
    await Promise.all(this.#clients.splice(0).map((client) => client.close()));
    (await this.#jce?.catch(() => undefined))?.[Symbol.dispose]();
    await this.#test?.end({ passed, failure });
    await this.#end?.();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  /**
   * The warnings about policies mean that a test may pass although AWS would deny it.
   * @internal
   */
  warnOfSeed(result: SeedResult | undefined): void {
    for (const text of result?.policyWarnings ?? []) {
      if (this.#test) this.#test.warn(text);
      else {
        this.seedWarnings.push(text);
        note(text);
      }
    }
  }

  #toAccount(id: string, credentials: Credentials, env: TestAccount['env']): TestAccount {
    return { id, aws: { ...this.aws, credentials }, env, as: (who) => this.as(who, id) };
  }

  async #beforeHsmsChange(): Promise<void> {
    await this.#test?.claim();
    await this.#test?.deferOnce('hsms', async () => ({
      startHsms: await listActiveHsms(this.#home),
    }));
  }

  async #beforeClockMoves(): Promise<void> {
    if (!this.#test) return;
    const { othersWait } = await this.#test.claim();
    await this.#test.deferOnce('clock', async () => {
      // the keys of the waiting tests may rotate or be deleted in the meantime
      if (othersWait) await this.restoreAfterTest();
      return { clockOffsetMs: (await callOperator(this.#home, 'ClockShow')).offsetMs };
    });
  }

  #requireTest(): TestScope {
    if (this.#test) return this.#test;
    throw new KeyspanError('KeyspanUsage', 'This works only within a test.');
  }
}
