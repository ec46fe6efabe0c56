// The requests of a kit. Each is one call of `keyspan/testing`, which has all the logic.
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { line } from '../../core/text/printable-text.js';
import { findHome } from '../../home/find-home.js';
import {
  anything,
  flag,
  int,
  object,
  oneOf,
  open,
  optional,
  SchemaError,
  text,
  type Schema,
} from '../../protocol/schema.js';
import { hasKeptAws, routeClients } from '../../installation/routing/client-routing.js';
import {
  toJavaProperties,
  type RoutingOptions,
} from '../../installation/routing/service-endpoints.js';
import { leaveOtherClients } from '../../installation/other-home-variables.js';
import { readKeyWithoutToken } from '../../installation/role-variables.js';
import { takeClosingLine } from '../../installation/closing-line.js';
import { note } from '../../terminal/output.js';
import { INPUT_VARIABLES } from './input-files.js';
import { explainEndedDaemon } from '../ended-daemon.js';
import type { Keyspan, TestAccount } from '../keyspan.js';
import { listPolicyFiles } from '../seed-content.js';
import { createSetUpMarker, type SetUpMarker } from '../set-up-marker.js';
import type { Runner } from '../test-scope.js';
import { undoAbandoned } from '../undo-steps.js';
import type { KitInstallation } from './installation.js';

const name = text({ max: 64 });
const count = optional(int({ min: 1, max: 999_999_999 }));
const offset = int({ min: -LIMITS.simulated_offset_max_ms, max: LIMITS.simulated_offset_max_ms });
const FAULT = {
  call: optional(name),
  action: optional(name),
  hsm: optional(name),
  operation: optional(name),
  when: optional(oneOf('before', 'after')),
  nth: count,
  times: count,
  delay: optional((delay: unknown) => (typeof delay === 'number' ? delay : name(delay))),
  error: optional(text({ max: 128 })),
  drop: optional(flag),
  crash: optional(flag),
  optional: optional(flag),
};
const CALLER = object({ who: text({ max: 2_048 }), account: optional(text({ max: 12 })) });
const TEST = object({
  name: text({ min: 0, max: 1 << 20 }),
  group: optional(flag),
  setUp: optional(flag),
  continues: optional(flag),
  workers: optional(flag),
  threads: optional(flag),
});
const PHASE = object({ setUp: flag, tearDown: optional(flag) });
const OUTCOME = object({
  passed: optional(flag),
  failure: optional(text({ min: 0, max: 1 << 20 })),
});

type Method = (keyspan: Keyspan, params: unknown) => Promise<object | void>;

const method =
  <P>(schema: Schema<P>, run: (keyspan: Keyspan, params: P) => Promise<object | void>): Method =>
  async (keyspan, params) =>
    await run(keyspan, schema(params));

const none = object({});
const toTime = (date: Date): object => ({ time: date.getTime() });

/** The methods that act on the installation, or on one test if the request names it. */
const METHODS: Readonly<Record<string, Method>> = {
  token: method(object({ ownModule: optional(flag) }), (keyspan, options) =>
    keyspan.token(options),
  ),
  seed: method(object({ seed: anything }), async (keyspan, { seed }) => {
    await keyspan.seed(seed ?? {});
    return { files: await listPolicyFiles(seed ?? {}) };
  }),
  snapshot: method(none, async (keyspan) => ({ snapshot: (await keyspan.snapshot()).id })),
  restore: method(object({ snapshot: name }), (keyspan, { snapshot: id }) =>
    keyspan.restore({ id }),
  ),
  restoreAfterTest: method(none, (keyspan) => keyspan.restoreAfterTest()),
  hsm: method(
    object({ name, action: optional(oneOf('kill', 'stop', 'pause', 'crash', 'start')) }),
    async (keyspan, { name: wanted, action }) => {
      const hsm = keyspan.hsm(wanted);
      if (action) await hsm[action]();
      return { state: (await hsm.status()).state };
    },
  ),
  now: method(none, async ({ clock }) => toTime(await clock.now())),
  advance: method(
    object({ by: (by: unknown) => (typeof by === 'string' ? name(by) : offset(by)) }),
    async ({ clock }, { by }) => toTime(await clock.advance(by)),
  ),
  setClock: method(object({ time: int({ min: 0, max: 8e15 }) }), async ({ clock }, { time }) =>
    toTime(await clock.set(new Date(time))),
  ),
  resetClock: method(none, async ({ clock }) => toTime(await clock.reset())),
  fault: method(object(FAULT), (keyspan, fault) => {
    const given = Object.entries(fault).filter(([, value]) => value !== undefined);
    return keyspan.fault(Object.fromEntries(given));
  }),
  faults: method(none, async (keyspan) => {
    const faults = await keyspan.faults();
    return { faults: faults.map(({ operation, seen, fired }) => ({ operation, seen, fired })) };
  }),
  clearFaults: method(none, (keyspan) => keyspan.clearFaults()),
  refusals: method(none, async (keyspan) => ({ text: await keyspan.refusals() })),
  requests: method(none, async (keyspan) => ({ requests: await keyspan.requests() })),
};

const target = open({ test: optional(int({ min: 1 })) });

/** One kit's installation, and its tests that have begun. */
export class KitMethods {
  readonly #installation: KitInstallation;
  readonly #runner: Runner;
  readonly #routing: RoutingOptions;
  readonly #mark: SetUpMarker | undefined;
  readonly #tests = new Map<number, Keyspan>();
  /** whether each has been passed on. They wait, because runners hide a passing test's output */
  readonly #warnings = new Map<string, boolean>();
  readonly #undone = new Set<number>();
  #lastTest = 0;
  #closing: Promise<void> | undefined;

  constructor(installation: KitInstallation, kit: { runner: Runner; routing: RoutingOptions }) {
    this.#installation = installation;
    this.#runner = { ...kit.runner, undone: this.#undone, warn: (warning) => this.#warn(warning) };
    this.#routing = kit.routing;
    this.#mark = createSetUpMarker(installation.keyspan.home, kit.runner);
  }

  /** The result of the start. */
  describe(): object {
    const { home, accountId: id, aws, env, pkcs11 } = this.#installation.keyspan;
    const { files } = this.#installation;
    const account = this.#describeAccount({ id, aws, env }, { keepAws: this.#keepsAws });
    const drill = this.#mark && { drill: true };
    return { home, pkcs11, files, variables: INPUT_VARIABLES, account, ...drill };
  }

  async call(wanted: unknown, given: unknown): Promise<object | void> {
    const methods = { ...METHODS, ...this.#ownMethods() };
    if (typeof wanted !== 'string' || !Object.hasOwn(methods, wanted)) {
      const known = Object.keys(methods).join(', ');
      const message = `A request must be a JSON object whose "method" is one of ${known}, close.`;
      throw new KeyspanError('KeyspanUsage', message);
    }
    try {
      const { test } = target(given);
      const { test: _, ...params } = given as { test?: unknown };
      const keyspan = test === undefined ? this.#installation.keyspan : this.#tests.get(test);
      if (!keyspan) throw new KeyspanError('KeyspanUsage', 'The test has ended.');
      return await methods[wanted]?.(keyspan, params);
    } catch (error) {
      if (!(error instanceof SchemaError)) throw explainEndedDaemon(error);
      throw new KeyspanError('KeyspanUsage', line`${wanted}: ${error.message}`);
    }
  }

  /** Ends the tests that are left, and leaves the installation. */
  async close(): Promise<void> {
    await (this.#closing ??= this.#close());
  }

  /** Like `close`, for a worker that may have died. Changes since its death must stay. */
  async abandon(): Promise<void> {
    if (!this.#closing && this.#tests.size > 0) {
      // the daemon may have ended
      const undone = await undoAbandoned(findHome(this.#installation.keyspan.home)).catch(() => []);
      for (const id of undone) this.#undone.add(id);
    }
    await this.close();
  }

  async #close(): Promise<void> {
    for (const test of [...this.#tests.values()].reverse())
      await test.stop({ passed: false }).catch(() => undefined);
    await this.#mark?.('test').catch(() => undefined);
    const closingLine = await this.#takeClosingLine();
    if (closingLine !== undefined) note(closingLine);
    await this.#installation.keyspan.stop();
  }

  #warn(warning: string): void {
    if (!this.#warnings.has(warning)) this.#warnings.set(warning, false);
  }

  async #takeClosingLine(): Promise<string | undefined> {
    const { keyspan, isJoined } = this.#installation;
    for (const warning of keyspan.seedWarnings) this.#warn(warning);
    const warnings = [...this.#warnings].flatMap(([warning, isTaken]) => (isTaken ? [] : warning));
    for (const warning of warnings) this.#warnings.set(warning, true);
    // a surrounding command prints its own
    const own = isJoined ? undefined : await takeClosingLine(findHome(keyspan.home));
    return [...warnings, ...(own === undefined ? [] : [own])].join('\n') || undefined;
  }

  #ownMethods(): Record<string, Method> {
    return {
      begin: method(TEST, async (keyspan, test) => {
        const kind = { isGroup: test.group, isSetUp: test.setUp, continues: test.continues };
        const isParallel = test.threads || (test.workers && !this.#installation.isSeparate);
        const begun = await keyspan.beginTestOf(this.#runner, test.name, { ...kind, isParallel });
        this.#lastTest += 1;
        this.#tests.set(this.#lastTest, begun);
        return { test: this.#lastTest };
      }),
      phase: method(PHASE, async (_, { setUp, tearDown }) => {
        const ofHook = tearDown ? 'tear-down' : 'set-up';
        await this.#mark?.(setUp ? ofHook : 'test');
      }),
      end: method(OUTCOME, async (keyspan, outcome) => {
        const [id] = [...this.#tests].find(([, test]) => test === keyspan) ?? [];
        if (id === undefined) throw new KeyspanError('KeyspanUsage', 'end needs a "test".');
        this.#tests.delete(id);
        await keyspan.stop(outcome);
      }),
      defaultAccount: method(object({ account: optional(text({ max: 12 })) }), (keyspan, given) =>
        keyspan.setDefaultAccount(given.account),
      ),
      account: method(none, async (keyspan) => this.#describeAccount(await keyspan.account())),
      closingLine: method(none, async () => ({ text: (await this.#takeClosingLine()) ?? '' })),
      as: method(CALLER, async (keyspan, { who, account }) => {
        const { aws, ...role } = await keyspan.as(who, account);
        const credentials = await readKeyWithoutToken(findHome(keyspan.home), who, account);
        return this.#describeAccount({ ...role, aws: { ...aws, credentials } });
      }),
      java: method(object({ jce: flag }), async (keyspan, { jce }) => ({
        properties: {
          ...toJavaProperties(this.#route(keyspan.env, { keepAws: this.#keepsAws }), process.env),
          ...(jce && (await findJceProperties(this.#installation.keyspan))),
        },
      })),
    };
  }

  /** @param keepAws only the shared account can be reached with the user's own credentials */
  #describeAccount({ id, aws, env }: Omit<TestAccount, 'as'>, { keepAws = false } = {}): object {
    const { endpoint, region, credentials } = aws;
    const clients = leaveOtherClients(findHome(this.#installation.keyspan.home), process.env);
    const routed = this.#route(env, { keepAws });
    const variables = { ...clients.variables, ...routed.variables };
    const unset = [...routed.unset, ...clients.unset].filter((name) => !(name in variables));
    return { id, aws: { endpoint, region, ...credentials }, env: variables, unset };
  }

  get #keepsAws(): boolean {
    return this.#routing.keepAws ?? (this.#installation.isJoined && hasKeptAws(process.env));
  }

  #route(env: TestAccount['env'], kept: { keepAws: boolean }): ReturnType<typeof routeClients> {
    // a surrounding command has decided which services go to Keyspan
    const isEndpoint = (name: string): boolean => name.startsWith('AWS_ENDPOINT_URL');
    const endpoints = Object.keys(process.env).filter(
      (name) => isEndpoint(name) && process.env[name] === env['AWS_ENDPOINT_URL'],
    );
    if (!this.#installation.isJoined || endpoints.length === 0) {
      return routeClients(env, { ...this.#routing, ...kept }, process.env);
    }
    const perService = !endpoints.includes('AWS_ENDPOINT_URL');
    const { variables, unset } = routeClients(env, { perService, ...kept }, process.env);
    const others = Object.entries(variables).filter(([name]) => !isEndpoint(name));
    const inherited = endpoints.map((name) => [name, process.env[name] ?? ''] as const);
    return {
      variables: Object.fromEntries([...others, ...inherited]),
      unset: unset.filter((name) => !isEndpoint(name)),
    };
  }
}

/** A project may have the provider on its class path, and yet run a test without a cluster. */
async function findJceProperties(keyspan: Keyspan): Promise<object> {
  try {
    return await keyspan.jceProperties();
  } catch (error) {
    if (isKeyspanError(error, 'KeyspanUsage')) return {};
    throw error;
  }
}
